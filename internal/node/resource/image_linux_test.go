package resource

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCopyOfLayerDoesNotFollowTheSnapshot(t *testing.T) {
	snapshot, to := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	loader := snapshot + "/usr/lib/ld.so"
	for _, err := range []error{
		os.MkdirAll(snapshot+"/usr/lib", 0o755), os.Symlink("usr/lib", snapshot+"/lib"), os.WriteFile(loader, []byte("ours"), 0o755),
		copyLayer(snapshot, to), copyLayer(snapshot, to),
		os.Remove(loader), os.WriteFile(loader, []byte("a tenant's"), 0o755),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(to + "/lib/ld.so"); string(got) != "ours" {
		t.Errorf("got %q, %v", got, err)
	}
}
