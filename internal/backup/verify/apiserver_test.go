package verify

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// A control plane can read an archive from before a rotation, also beside a key of the operator's. It does not vouch for it.
func TestKeysAfterRotation(t *testing.T) {
	files, id := keysOf(t)
	path, _ := archiveOf(t, files, id, declaration)
	readsAfterRotation(t, path, files)
	const format2 = "../../migrate/testdata/backup/276d713e.slipway"
	files, _ = keysIn(t, format2)
	readsAfterRotation(t, format2, files)
}

func readsAfterRotation(t *testing.T, path string, files map[string][]byte) {
	t.Helper()
	a, err := archive.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	set, err := pki.Rebuild(map[string]map[string][]byte{"cp-1": files})
	if err != nil {
		t.Fatal(err)
	}
	oldKey, now := base64.StdEncoding.EncodeToString(set.EncryptionKey), time.Now()
	if err := errors.Join(set.BeginRotation(pki.Keys(), config.PKI{Algorithm: "ecdsa-p256", CALifetime: time.Hour}, now),
		set.SwitchKeys(now), set.FinishRotation(now)); err != nil {
		t.Fatal(err)
	}
	r := &run{Options: Options{Keys: map[string][]byte{pki.KeyringPath: set.Keyring()}, Sink: event.Discard},
		archive: a, report: &Report{Manifest: a.Manifest()}}
	if err := errors.Join(r.openKeys(t.Context()), r.checkSigner(t.Context())); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(r.encryption)+string(r.keys[pki.EncryptionPath]), oldKey) || !strings.Contains(fmt.Sprint(r.report.Unverified), "retired key") {
		t.Errorf("the old key is missing, or its signature counts: %q", r.report.Unverified)
	}
	theirs := base64.StdEncoding.EncodeToString(make([]byte, 32))
	text, err := EncryptionFor(set, []byte("resources: [{resources: [secrets], providers: [{aesgcm: {keys: [{name: a, secret: "+theirs+"}]}}]}]"))
	if err != nil || !strings.Contains(string(text), oldKey) || !strings.Contains(string(text), theirs) || set.ReadsRetired() {
		t.Errorf("a key is missing, or the cluster's keys have changed: %v", err)
	}
}
