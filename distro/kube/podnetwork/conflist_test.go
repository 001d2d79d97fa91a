package podnetwork

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
)

var update = flag.Bool("update", false, "rewrite golden files")

func TestConflist(t *testing.T) {
	for name, nftables := range map[string]bool{"nftables": true, "iptables": false} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "not", "there", "yet")
			if err := writeConflist(dir, newConflist([]netip.Prefix{netip.MustParsePrefix("10.244.3.0/24")}, 1450, nftables).withPolicies(nftables)); err != nil {
				t.Fatal(err)
			}
			got, err := os.ReadFile(filepath.Join(dir, delegateName))
			if err != nil {
				t.Fatal(err)
			}
			if !json.Valid(got) {
				t.Fatalf("not JSON:\n%s", got)
			}
			golden := filepath.Join("testdata", name+".conflist")
			if *update {
				if err := os.WriteFile(golden, got, 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(got, want) {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// A container runtime reloads its network whenever its file is touched, and Multus keeps a copy of that file.
func TestRuntimesConflistNeverChanges(t *testing.T) {
	dir := t.TempDir()
	write := func(list conflist) (runtimes, delegate os.FileInfo) {
		t.Helper()
		if err := writeConflist(dir, list); err != nil {
			t.Fatal(err)
		}
		runtimes, err := os.Stat(filepath.Join(dir, conflistName))
		delegate, otherErr := os.Stat(filepath.Join(dir, delegateName))
		if err := errors.Join(err, otherErr); err != nil {
			t.Fatal(err)
		}
		return runtimes, delegate
	}
	first, before := write(newConflist([]netip.Prefix{netip.MustParsePrefix("10.244.3.0/24")}, 1450, true).withPolicies(true))
	second, after := write(newConflist([]netip.Prefix{netip.MustParsePrefix("10.244.4.0/24")}, 1400, false))
	if !os.SameFile(first, second) {
		t.Error("the runtime's file was written again")
	}
	if os.SameFile(before, after) {
		t.Error("the node's settings were not replaced as a whole")
	}
}
