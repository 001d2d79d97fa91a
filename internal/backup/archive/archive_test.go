package archive

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/base/pipe"
)

var update = flag.Bool("update", false, "write golden files")

// database is compressible, and has that many pages.
func database(pages int) []byte {
	const text = "a page of a database, compressible "
	return bytes.Repeat([]byte(text), pages*4096/len(text)+2)[:pages*4096+sha256.Size]
}

func snapshotOf(db []byte) func(io.Writer, *Manifest) error {
	return func(w io.Writer, m *Manifest) error {
		m.Snapshot = Snapshot{Size: int64(len(db)), SHA256: hexSum(db)}
		return pipe.Compress(w, pipe.Copier(bytes.NewReader(db)))
	}
}

func identity(t testing.TB) (Identity, Recipient) {
	t.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	recipient, err := ParseRecipient(key.Recipient().String())
	if err != nil {
		t.Fatal(err)
	}
	return key, recipient
}

// signer is the same key every time.
func signer() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)) }

func contents(t testing.TB, recipients ...Recipient) Contents {
	t.Helper()
	return Contents{
		Manifest: Manifest{
			Taken:    time.Date(2026, 3, 1, 12, 30, 0, 0, time.FixedZone("", 3600)),
			Cluster:  Cluster{Name: "prod", ID: strings.Repeat("ab", 16)},
			Versions: Versions{Kubernetes: "1.36.3", Etcd: "3.6.16", Slipway: "v1.2.3"},
			Node:     "cp-2",
			Etcd: Etcd{
				Cluster: "cdf818194e3a8c32", Member: "8e9e05c52164694d", Revision: 8123, CompactRevision: 7000, HashKV: 3141592653,
				Members: []Member{
					{ID: "8e9e05c52164694d", Name: "cp-2", Peer: "https://10.0.0.12:2380", Client: "https://10.0.0.12:2379"},
					{ID: "91bc3c398fb3c146", Name: "cp-3", Peer: "https://10.0.0.13:2380", Learner: true},
				},
			},
		},
		Spec: []byte("cluster \"prod\" {\n  kubernetes = \"1.36.3\"\n}\n"),
		Secrets: map[string][]byte{ // too long to appear in a random key or a ciphertext by chance
			"/etc/kubernetes/pki/ca.key": []byte("a very secret key"),
			"/etc/kubernetes/pki/ca.crt": []byte("its certificate"),
		},
		Recipients: recipients,
		Signer:     signer(),
		Snapshot:   snapshotOf(database(3)),
	}
}

func write(t testing.TB, c Contents) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "a.slipway")
	if _, err := Create(path, c); err != nil {
		t.Fatal(err)
	}
	return path
}

func open(t testing.TB, path string) *Archive {
	t.Helper()
	a, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Close(); err != nil {
			t.Error(err)
		}
	})
	return a
}

func TestWhatGoesInComesOut(t *testing.T) {
	key, recipient := identity(t)
	_, other := identity(t)
	c := contents(t, other, recipient)
	path := write(t, c)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	a := open(t, path)
	if err := a.WriteSnapshot(io.Discard, 1<<20); !a.IsLocked() || a.ClusterFile() != nil || !errors.Is(err, ErrLocked) {
		t.Errorf("without a key: got the cluster file %q and %v, want none and ErrLocked", a.ClusterFile(), err)
	}
	secrets, err := a.Unlock(key)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(c.Secrets, secrets); diff != "" {
		t.Error(diff)
	}
	if !bytes.Equal(a.ClusterFile(), c.Spec) {
		t.Errorf("spec: %s", a.ClusterFile())
	}
	if diff := cmp.Diff(c.Manifest.Etcd, a.Manifest().Etcd); diff != "" {
		t.Error(diff)
	}
	want := database(3)
	for range 2 { // an archive can be read more than once
		to := filepath.Join(t.TempDir(), "out.db")
		if err := a.ExtractSnapshot(to, 1<<20); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(to); err != nil || !bytes.Equal(got, want) {
			t.Errorf("snapshot: %d bytes, want %d; %v", len(got), len(want), err)
		}
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for name, secret := range c.Secrets {
		for _, form := range []string{string(secret), base64.StdEncoding.EncodeToString(secret), name} {
			if bytes.Contains(whole, []byte(form)) {
				t.Errorf("%q stands in the clear", form)
			}
		}
	}
}

func TestManifestIsWrittenAsEver(t *testing.T) {
	key, recipient := identity(t)
	a := open(t, write(t, contents(t, recipient)))
	public := a.Manifest()
	if _, err := a.Unlock(key); err != nil {
		t.Fatal(err)
	}
	wantGolden(t, "public.json", public)
	wantGolden(t, "manifest.json", a.Manifest())
}

func wantGolden(t *testing.T, name string, m Manifest) {
	t.Helper()
	m.Recipients, m.Sums = []string{"age1"}, Sums{EncryptedSpec: "a", Secrets: "b", Snapshot: "c"} // new each time
	got, err := m.encode()
	if err != nil {
		t.Fatal(err)
	}
	golden := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(golden, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("backups that exist would not be read any more: count up Format (-want +got):\n%s", diff)
	}
}

// An archive must open where there is no slipway, with the commands of the manual, and only with a key.
func TestTarAgeAndZstdOpenIt(t *testing.T) {
	needtest.Program(t, "age", "age")
	needtest.Program(t, "zstd", "zstd")
	key, recipient := identity(t)
	c := contents(t, recipient)
	dir := filepath.Dir(write(t, c))
	if err := os.WriteFile(filepath.Join(dir, "backup.key"), fmt.Appendln(nil, key), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(command string) string {
		t.Helper()
		cmd := exec.Command("bash", "-o", "pipefail", "-c", command)
		cmd.Dir = dir
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v", command, err)
		}
		return string(out)
	}
	for command, want := range map[string]string{
		"tar -tf a.slipway": "manifest.json\nsignature\ncluster.hcl.age\nsecrets.age\nsnapshot.db.zst.age\nsha256\n",
		"tar -xOf a.slipway cluster.hcl.age | age -d -i backup.key":               string(c.Spec),
		"tar -xOf a.slipway snapshot.db.zst.age | age -d -i backup.key | zstd -d": string(database(3)),
		"head -c -2048 a.slipway | sha256sum | cut -c -64":                        run("tar -xOf a.slipway sha256"),
	} {
		if got := run(command); got != want {
			t.Errorf("%s: got %.100q, want %.100q", command, got, want)
		}
	}
	var s sealed
	if err := json.Unmarshal([]byte(run("tar -xOf a.slipway secrets.age | age -d -i backup.key")), &s); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(c.Secrets, s.Files); diff != "" {
		t.Error(diff)
	}
}

func TestNothingStandsInClear(t *testing.T) {
	_, recipient := identity(t)
	c := contents(t, recipient)
	db := make([]byte, 1<<18) // what cannot be compressed is stored as it is
	rand.Read(db)
	c.Snapshot, c.Spec = snapshotOf(db), []byte("password = \"planted-in-the-declaration\"")
	whole := bytesOf(t, write(t, c))
	for _, planted := range []string{string(db[1000:1032]), hexSum(db), "planted-in-the", hexSum(c.Spec), "10.0.0.12", `"cp-2"`, "3141592653"} {
		if bytes.Contains(whole, []byte(planted)) {
			t.Errorf("%q stands in clear", planted)
		}
	}
}

// The entries before the snapshot are written last, and must fill their room exactly, wherever a block ends.
func TestHeadFitsItsRoom(t *testing.T) {
	key, recipient := identity(t)
	for length := 0; length < block; length += 37 {
		c := contents(t, recipient)
		c.Secrets["more"] = make([]byte, length)
		c.Manifest.Cluster.Name = strings.Repeat("n", 1+length/3)
		c.Manifest.Etcd.Revision = 0
		c.Snapshot = func(w io.Writer, m *Manifest) error {
			m.Etcd.Revision = 7
			return snapshotOf(database(1))(w, m)
		}
		a := open(t, write(t, c))
		if _, err := a.Unlock(key); err != nil || a.Manifest().Etcd.Revision != 7 {
			t.Fatalf("length %d: got revision %d, %v, want 7", length, a.Manifest().Etcd.Revision, err)
		}
	}
}

func TestWrongKey(t *testing.T) {
	_, recipient := identity(t)
	stranger, _ := identity(t)
	a := open(t, write(t, contents(t, recipient)))
	for _, identities := range [][]Identity{nil, {stranger}, {stranger, stranger}} {
		_, err := a.Unlock(identities...)
		tried := fmt.Sprintf("none of the %d identities", len(identities))
		switch len(identities) {
		case 0:
			tried = "no key was found"
		case 1:
			tried = "the identity that was given"
		}
		if exit.Code(err) != exit.Input || !strings.Contains(err.Error(), tried) || !strings.Contains(err.Error(), recipient.String()) {
			t.Errorf("%d identities: %v", len(identities), err)
		}
	}
}

// TestHostileManifests: what a manifest says is shown, stands in commands that people copy, and looks for files.
func TestHostileManifests(t *testing.T) {
	good, err := os.ReadFile("testdata/manifest.json")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := decodeManifest(good); err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("hunter2", 1000)
	for _, c := range [][2]string{
		{`"prod"`, `"\u001b]0;hunter2\u0007"`}, {`"prod"`, `"../hunter2"`}, {`"prod"`, `"a\nhunter2"`}, {`"cp-3"`, `"x; hunter2"`}, {`"cp-3"`, `"$(hunter2)"`}, {`"cp-3"`, `"--hunter2"`},
		{`"1.36.3"`, `"1.36.3 hunter2"`}, {`"1.36.3"`, `"/../../hunter2"`}, {`"v1.2.3"`, `"` + long + `"`}, {`"v1.2.3"`, `"\u202ehunter2"`},
		{`"node"`, `"` + long + `"`}, {`"node"`, `"\u009bhunter2"`}, {`"https://10.0.0.13:2380"`, `"\u0000hunter2"`},
	} {
		text := strings.Replace(string(good), c[0], c[1], 1)
		if text == string(good) {
			t.Fatalf("%s is not in it", c[0])
		}
		if m, err := decodeManifest([]byte(text)); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.40s for %s: %.200v, %+.200v", c[1], c[0], err, m)
		}
	}
}

func TestCreateRefuses(t *testing.T) {
	_, recipient := identity(t)
	for name, spoil := range map[string]func(*Contents){
		"no recipient": func(c *Contents) { c.Recipients = nil },
		"no keys":      func(c *Contents) { c.Secrets = nil },
		"declaration":  func(c *Contents) { c.Spec = nil },
		"who made it":  func(c *Contents) { c.Signer = nil },
		"cluster.id":   func(c *Contents) { c.Manifest.Cluster.ID = "" },
		"cut off": func(c *Contents) {
			c.Snapshot = func(w io.Writer, m *Manifest) error {
				return errors.Join(snapshotOf(database(100))(w, m), errors.New("cut off"))
			}
		},
	} {
		c := contents(t, recipient)
		spoil(&c)
		dir := t.TempDir()
		if _, err := Create(filepath.Join(dir, "a"), c); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("%s: %v is left, %v", name, left, err)
		}
	}
}
