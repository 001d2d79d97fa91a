package migrate

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/migrate/migratetest"
)

func TestIsPrerelease(t *testing.T) {
	want := map[string]bool{"../node/inventory/testdata/stored/v1.0.json": false}
	for _, commit := range []string{"a5a858c1", "276d713e", "d679b15b"} {
		root := migratetest.Unpack(t, "testdata/inventory-"+commit+".txtar", filepath.Join(t.TempDir(), commit))
		want[root+"/var/lib/slipway/inventory.json"] = true
	}
	for path, want := range want {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := IsPrerelease(text); got != want {
			t.Errorf("%s: got %t, want %t", path, got, want)
		}
	}
}
