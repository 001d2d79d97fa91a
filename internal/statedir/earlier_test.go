package statedir

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/migrate/migratetest"
	"github.com/slipway/slipway/pki"
)

// unpackEarlier returns the path of a copy of the state directory in a fixture.
func unpackEarlier(t *testing.T, fixture string) string {
	t.Helper()
	return filepath.Join(migratetest.Unpack(t, "../migrate/testdata/state-"+fixture+".txtar", t.TempDir()), "state")
}

func readAll(t *testing.T, path string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(path), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(path, name))
		files[name] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func readOnly(t *testing.T, path string) (*State, *pki.Set) {
	t.Helper()
	d, err := OpenReadOnly(path)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := d.Load()
	if err != nil {
		t.Fatal(err)
	}
	return d.State(), keys
}

// unfinishedNames returns the operations that s and keys list as unfinished, sorted.
func unfinishedNames(s *State, keys *pki.Set) []string {
	u := s.Unfinished
	listed := map[string]bool{
		"upgrade": u.Upgrade.Unfinished(), "takeover": u.Takeover, "rebuild": u.Rebuild != Rebuild{}, "restore": u.Restore != nil,
		"recovery": u.Recovery != nil, "copy": u.Copy != Copy{}, "extension": u.Extension != 0, "rotation": keys.Rotation().Phase != pki.NotRotating,
	}
	maps.DeleteFunc(listed, func(_ string, isListed bool) bool { return !isListed })
	return slices.Sorted(maps.Keys(listed))
}

func TestEarlierDirectoriesOpenWhole(t *testing.T) {
	type pairs = map[string][2]any // what was read, and what is wanted
	for fixture, c := range map[string]struct {
		unfinished []string
		details    func(*State, *pki.Set) pairs
	}{
		"a5a858c1": {[]string{"recovery", "upgrade"}, func(s *State, keys *pki.Set) pairs {
			r := s.Unfinished.Recovery
			return pairs{
				"the recovery": {[]any{r.Survivor, r.Voters, r.Forced, string(r.Etcd), r.Silent()}, []any{"cp-1", 3, true, "etcd", []string{"cp-2"}}},
				"the snapshot": {s.Unfinished.Upgrade.Snapshot, "/state/snapshots/before.db"},
				"SSH":          {[]any{s.Nodes[0].SSH.User, s.Nodes[0].SSH.Port}, []any{"debian", 2222}},
				"who has left": {s.RemovedNodes()[0].Cluster, keys.ClusterID()},
				"the member":   {s.Members["cp-1"].Existing, true},
			}
		}},
		"276d713e": {[]string{"restore"}, func(s *State, _ *pki.Set) pairs {
			r := s.Unfinished.Restore
			return pairs{
				"the restore":  {[]any{r.ID, r.SHA256, r.Bump, r.HasData, r.Former[0].Name}, []any{"later", "abc", int64(1000), true, "cp-0"}},
				"the epoch":    {s.Epoch, int64(5000)},
				"the upgrade":  {s.Upgraded.From, "1.30.3"},
				"the operator": {s.Local.Operator, "k3x7qa"},
				"served":       {s.HasServed(), true},
				"the timings":  {s.Local.Timings, []Timing{{Stage: "converge", Took: time.Second}}},
			}
		}},
		"d679b15b-applied": {nil, func(s *State, keys *pki.Set) pairs {
			return pairs{
				"the denied":  {keys.Access.Denied(s.Served), []string{"bob", "system:node:w-2"}},
				"the granted": {[]any{len(keys.Access.Accepted()), keys.Access.Accepted()[0].User}, []any{1, "alice"}},
				"the plugin":  {s.Applied.Plugin, config.OwnPlugin},
				"the cursor":  {[]any{s.Local.Cursor.Applied, s.Local.Cursor.Serial}, []any{true, int64(2)}},
				"the leaves":  {len(keys.NodeLeaves("w-1")) > 0, true},
			}
		}},
		"d679b15b-upgrade": {[]string{"upgrade"}, func(s *State, _ *pki.Set) pairs {
			return pairs{"the version": {s.Unfinished.Upgrade.From, s.Applied.Kubernetes}}
		}},
		"d679b15b-restore": {[]string{"restore"}, func(s *State, _ *pki.Set) pairs {
			return pairs{"has data": {s.Unfinished.Restore.HasData, true}, "the epoch": {s.Epoch, s.Unfinished.Restore.Base}}
		}},
		"d679b15b-restored": {nil, func(s *State, _ *pki.Set) pairs {
			return pairs{"the next restore begins later": {s.Epoch > MinRevisionBump, true}}
		}},
		"d679b15b-recovery": {[]string{"recovery"}, func(s *State, _ *pki.Set) pairs {
			return pairs{"forced": {s.Unfinished.Recovery.Forced, true}, "the epoch": {s.Epoch, s.Unfinished.Recovery.Base}}
		}},
		"d679b15b-rotation": {[]string{"rotation"}, func(s *State, keys *pki.Set) pairs {
			return pairs{"the denied": {keys.Access.Denied(s.Served), []string{"bob"}}}
		}},
		"d679b15b-takeover": {[]string{"copy", "extension", "rebuild", "takeover"}, func(s *State, _ *pki.Set) pairs {
			return pairs{
				"the rebuild": {s.Unfinished.Rebuild, Rebuild{ID: "moved", Survivor: "cp-1", Revision: 1<<53 + 1}},
				"the network": {[]any{s.Applied.Plugin, s.Applied.Pods, s.Applied.NoProxy}, []any{config.Off, config.Off, true}},
			}
		}},
	} {
		t.Run(fixture, func(t *testing.T) {
			path := unpackEarlier(t, fixture)
			check := func(when string) *pki.Set {
				s, keys := readOnly(t, path)
				if got := unfinishedNames(s, keys); !slices.Equal(got, c.unfinished) {
					t.Fatalf("%s: unfinished are %q, want %q", when, got, c.unfinished)
				}
				if len(s.AppliedNodes()) == 0 || s.Applied.Services == "" {
					t.Errorf("%s: got the nodes %v and the settings %+v, want both", when, s.Nodes, s.Applied)
				}
				for what, pair := range c.details(s, keys) {
					if !cmp.Equal(pair[0], pair[1]) {
						t.Errorf("%s: %s: got %v, want %v", when, what, pair[0], pair[1])
					}
				}
				return keys
			}
			before := readAll(t, path)
			keys := check("as it was left")
			if diff := cmp.Diff(before, readAll(t, path)); diff != "" {
				t.Errorf("reading has changed the directory: %s", diff)
			}
			d := open(t, path)
			if err := d.Save(keys); err != nil {
				t.Fatal(err)
			}
			if err := d.Update(func(*State) {}); err != nil {
				t.Fatal(err)
			}
			check("after a write")
		})
	}
}

// TestTheLastWriterCounts lets an earlier Slipway and this one use a directory in turn.
func TestTheLastWriterCounts(t *testing.T) {
	path := unpackEarlier(t, "d679b15b-restore")
	journal := readAll(t, path)["restore.json"]
	d := open(t, path)
	if err := d.Update((*State).EndReplacement); err != nil {
		t.Fatal(err)
	}
	if s, _ := readOnly(t, path); s.Unfinished.Restore != nil {
		t.Errorf("the restore that was ended is back: %+v", s.Unfinished.Restore)
	}
	if got := readAll(t, path)["restore.json"]; got != journal {
		t.Errorf("restore.json has become %q, want %q", got, journal)
	}
	rollout := readAll(t, unpackEarlier(t, "d679b15b-upgrade"))["rollout.json"]
	if err := os.WriteFile(d.at("rollout.json"), []byte(rollout), 0o600); err != nil {
		t.Fatal(err)
	}
	if s, _ := readOnly(t, path); !s.Unfinished.Upgrade.Unfinished() {
		t.Errorf("got %+v, want the upgrade that the earlier Slipway has begun since", s.Unfinished)
	}
}

func TestFormerControlPlanesOutliveOnlyARestoreByHand(t *testing.T) {
	path := unpackEarlier(t, "a5a858c1")
	if s, _ := readOnly(t, path); s.Local.Former != nil {
		t.Errorf("over SSH: got %v, want none", s.Local.Former)
	}
	onNode := filepath.Join(t.TempDir(), layout.LocalState)
	if err := os.MkdirAll(filepath.Dir(onNode), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path, onNode); err != nil {
		t.Fatal(err)
	}
	if s, _ := readOnly(t, onNode); len(s.Local.Former) != 1 {
		t.Errorf("by hand: got %v, want cp-0", s.Local.Former)
	}
}

func TestDamagedEarlierFilesAreNamed(t *testing.T) {
	for name, text := range map[string]string{"restore.json": "", "recovery.json": `{"begun": 1}`, "rollout.json": `{"from`} {
		path := unpackEarlier(t, "d679b15b-applied")
		if err := os.WriteFile(filepath.Join(path, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := OpenReadOnly(path)
		wantError(t, err, name+" is damaged")
	}
}

func TestEarlierMarkerOfAnotherCluster(t *testing.T) {
	path := unpackEarlier(t, "a5a858c1")
	marker := readAll(t, unpackEarlier(t, "276d713e"))[markerFile]
	if err := os.WriteFile(filepath.Join(path, markerFile), []byte(marker), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := open(t, path).Load()
	wantError(t, err, "is of another cluster")
}
