package schedule

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/sanitize"
)

// TestWhatIsRememberedIsPlain: some of what a turn says are words of archives, programs and servers, and it is kept in etcd, and shown.
func TestWhatIsRememberedIsPlain(t *testing.T) {
	hostile := "\x1b]0;x\x07\nERROR: " + strings.Repeat("y", 1<<20)
	turn := &Turn{Node: "cp-1", Began: time.Now(), Found: hostile, Open: []string{hostile}, Kept: make([]string, 1000)}
	turn.finish(errors.New(hostile))
	path := filepath.Join(t.TempDir(), "last.json")
	if err := updateHistoryFile(path, Proving.history(turn)); err != nil {
		t.Fatal(err)
	}
	h, err := readHistoryFile(path)
	if err != nil || h.ProofFailed == nil {
		t.Fatal(h, err)
	}
	written, err := json.Marshal(h)
	if err != nil || len(written) > 5*sanitize.Longest || strings.Contains(string(written), `\u001b`) || strings.Contains(h.ProofFailed.Error, "\n") || !strings.Contains(h.ProofFailed.Error, "ERROR: yyy") {
		t.Errorf("%d bytes: %.300s, %v", len(written), written, err)
	}
	// Another control plane, which somebody broke into, may write there what it likes.
	text, err := json.Marshal(History{Made: &Turn{Node: hostile, Found: hostile}})
	if err != nil {
		t.Fatal(err)
	}
	if h, err = DecodeHistory(text); err != nil || strings.ContainsAny(h.Made.Node+h.Made.Found, "\n\x1b") || len(h.Made.Found) > 4*sanitize.Longest {
		t.Errorf("%.300v, %v", h.Made, err)
	}
}
