package host

import (
	"bytes"
	"cmp"
	"fmt"
)

// mostAnswer is more than any answer has that is held in memory.
const mostAnswer = 64 << 20

// Answer holds what a command prints, and ends one that prints too much: a machine that somebody has broken into could fill the
// operator's memory.
type Answer struct {
	Most int // bytes; 0 for the usual limit
	text bytes.Buffer
}

func (a *Answer) Write(p []byte) (int, error) {
	if most := cmp.Or(a.Most, mostAnswer); a.text.Len()+len(p) > most {
		return 0, fmt.Errorf("the answer is larger than %d MiB", most>>20)
	}
	return a.text.Write(p)
}

// Bytes are what was printed.
func (a *Answer) Bytes() []byte { return a.text.Bytes() }
