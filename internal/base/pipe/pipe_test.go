package pipe

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestRunReportsTheCause(t *testing.T) {
	full, lost := errors.New("the disk is full"), errors.New("the connection is lost")
	endless := func(w io.Writer) error {
		for {
			if _, err := io.WriteString(w, "data"); err != nil {
				return lost
			}
		}
	}
	if err := Run(endless, func(io.Reader) error { return full }); !errors.Is(err, full) {
		t.Errorf("the reader has failed first: got %v, want %v", err, full)
	}
	cutOff := func(w io.Writer) error { return errors.Join(Compress(w, Copier(strings.NewReader("data"))), lost) }
	var got strings.Builder
	if err := Unpack(&got, cutOff); !errors.Is(err, lost) {
		t.Errorf("the writer has failed first: got %v, want %v", err, lost)
	}
}
