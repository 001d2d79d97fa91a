package verify

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/pki"
)

// TestTokensOfTheClusterOpenNothing: the scratch API server lets whoever it knows read every Secret, and pods on the machine's network
// reach it. So it must know none of the cluster's service accounts.
func TestTokensOfTheClusterOpenNothing(t *testing.T) {
	files, _ := keysOf(t)
	dir, err := scratch.New(t.TempDir(), "x-")
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Remove()
	r := &run{dir: dir, keys: files}
	if _, err := r.writeServerFiles(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"sa.pub", "sa.key"} {
		text, err := os.ReadFile(dir.Path(name))
		if err != nil || bytes.Equal(text, files[pki.ServiceAccountPath+filepath.Ext(name)]) {
			t.Errorf("%s is the cluster's: %v", name, err)
		}
	}
}

// TestArchivesReadNoFiles proves archives as whoever may write to the bucket would make them, to learn what lies on the machine that proves
// them: neither the report nor an event says a word of it.
func TestArchivesReadNoFiles(t *testing.T) {
	files, id := keysOf(t)
	secret := filepath.Join(t.TempDir(), "ca.key")
	if err := os.WriteFile(secret, []byte("hunter2 \n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"a function":         fmt.Sprintf("file(%q)", secret),
		"a template":         fmt.Sprintf(`"${file(%q)}:6443"`, secret),
		"whether it is so":   fmt.Sprintf(`file(%q) == "hunter2" ? "hunter2" : "10.0.0.100:6443"`, secret),
		"a terminal's title": `"\u001b]0;hunter2\u0007"`,
	} {
		path, identity := archiveOf(t, files, id, strings.Replace(declaration, `"10.0.0.100:6443"`, value, 1))
		for who, how := range map[string]Options{"a control plane": {Keys: files}, "the operator": {Identities: []archive.Identity{identity}}} {
			var told strings.Builder
			how.Path, how.Temp, how.Programs, how.Sink = path, t.TempDir(), t.TempDir(), event.NewEncoder(&told)
			report, err := Archive(t.Context(), how)
			if err != nil || !strings.Contains(fmt.Sprint(report.Unverified), "line 3, endpoint in cluster: ") {
				t.Errorf("%s, %s: %+v, %v", name, who, report, err)
			}
			if text := fmt.Sprintf("%+v %s", report, &told); strings.Contains(text, "hunter2") || strings.Contains(text, "\x1b") {
				t.Errorf("%s: %s is told the secret: %s", name, who, text)
			}
		}
	}
}
