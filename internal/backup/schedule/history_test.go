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
	turn := &Run{Node: "cp-1", Began: time.Now(), Verified: hostile, Unverified: []string{hostile}, NotPruned: make([]string, 1000)}
	turn.finish(errors.New(hostile))
	path := filepath.Join(t.TempDir(), "last.json")
	if err := updateHistoryFile(path, KindVerify.history(turn)); err != nil {
		t.Fatal(err)
	}
	h, err := readHistoryFile(path)
	if err != nil || h.FailedVerification == nil {
		t.Fatal(h, err)
	}
	written, err := json.Marshal(h)
	if err != nil || len(written) > 5*sanitize.MaxLength || strings.Contains(string(written), `\u001b`) || strings.Contains(h.FailedVerification.Error, "\n") || !strings.Contains(h.FailedVerification.Error, "ERROR: yyy") {
		t.Errorf("%d bytes: %.300s, %v", len(written), written, err)
	}
	// Another control plane, which somebody broke into, may write there what it likes.
	text, err := json.Marshal(History{Backup: &Run{Node: hostile, Verified: hostile}})
	if err != nil {
		t.Fatal(err)
	}
	if h, err = DecodeHistory(text); err != nil || strings.ContainsAny(h.Backup.Node+h.Backup.Verified, "\n\x1b") || len(h.Backup.Verified) > 4*sanitize.MaxLength {
		t.Errorf("%.300v, %v", h.Backup, err)
	}
}
