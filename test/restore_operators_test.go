//go:build torture

package test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// twoOperators has a second operator, with a copy of file and state directory, come in the way of a restore that was killed after etcd was
// stopped. Only --accept break-lock gets past it, and the first operator learns of that. A new restore, which the second
// operator finishes, saves what the cluster has stored meanwhile.
func (c *cluster) twoOperators(t *testing.T, file, archive string, archived map[string]string) {
	other := c.secondOperator(file)
	c.killedAt(`cluster +stop-etcd +done`, "backup", "restore", "-f", file, archive, "--yes")
	for _, verb := range []string{"plan", "status"} {
		r := c.run(verb, "-f", other)
		if text := r.stdout + r.stderr; !strings.Contains(text, "a restore of "+archive) {
			t.Errorf("%s does not report the restore: exit %d\n%s", verb, r.code, text)
		}
	}
	r := c.run("apply", "-f", other)
	c.says(r, 3, "is unfinished", "slipway backup restore ", "-f "+other)
	t.Logf("the second operator's apply was refused after %.1f s:\n%s", r.took.Seconds(), r.stderr)

	r = c.run("apply", "-f", other, "--accept=break-lock", "--yes")
	if r.code != 0 {
		t.Fatalf("apply --accept break-lock: exit %d\n%s", r.code, r.stderr)
	}
	t.Logf("with --accept break-lock it took %.1f s", r.took.Seconds())
	const acknowledged = 50
	client := c.freshly()
	for i := range acknowledged {
		o := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("meantime-%02d", i)}}
		if _, err := client.CoreV1().ConfigMaps(restored).Create(context.Background(), o, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}

	c.says(c.run("backup", "restore", "-f", file, archive, "--yes"), 3, "another operator has finished or given up")
	c.killedAt(`cluster +data +done`, "backup", "restore", "-f", file, archive, "--yes")
	r = c.run("backup", "restore", "-f", other, archive, "--yes")
	c.says(r, 0)
	t.Logf("the second operator has finished the restore in %.1f s", r.took.Seconds())
	c.must("apply", "-f", file)
	if err := same(archived, c.contents()); err != nil {
		t.Error(err)
	}
	snapshots, err := filepath.Glob(filepath.Join(c.dir, ".slipway", c.name, "snapshots", "*-before-restore.slipway"))
	if err != nil || len(snapshots) == 0 {
		t.Fatalf("the restore has saved no snapshot: %v", err)
	}
	kept := slices.Max(snapshots)
	snapshot, err := os.ReadFile(c.plainSnapshot(kept))
	if err != nil {
		t.Fatal(err)
	}
	lost := 0
	for i := range acknowledged {
		if !bytes.Contains(snapshot, fmt.Appendf(nil, "/registry/configmaps/%s/meantime-%02d", restored, i)) {
			lost++
		}
	}
	t.Logf("of %d writes that were acknowledged in the meantime, %d are lost", acknowledged, lost)
	if lost > 0 {
		t.Errorf("%s lacks %d of them", kept, lost)
	}
}

// oneAtATime has two operators apply the same change: the one who comes second is refused while the first is at work.
func (c *cluster) oneAtATime(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	changed := bytes.Replace(text, []byte("allow_slow_disk = true"), []byte("allow_slow_disk = true\n  quota_gib = 3"), 1) // restarts etcd, one member after the other
	if err := os.WriteFile(file, changed, 0o600); err != nil {
		t.Fatal(err)
	}
	other := c.secondOperator(file)
	before := c.manifests("cp-1", "cp-2", "cp-3")
	first := make(chan result, 1)
	go func() { first <- c.run("apply", "-f", file) }()
	eventually(t, 3*time.Minute, "the first apply to change a manifest", func() error {
		if c.manifests("cp-1", "cp-2", "cp-3") == before {
			return errors.New("none has changed")
		}
		return nil
	})
	r := c.run("apply", "-f", other)
	c.says(r, 1, "slipway apply by", "is at work", "run this again when that has ended")
	t.Logf("refused after %.1f s:\n%s", r.took.Seconds(), r.stderr)
	if r := <-first; r.code != 0 {
		t.Fatalf("the first operator's apply: exit %d\n%s", r.code, r.stderr)
	}
	c.must("apply", "-f", other)
}

// secondOperator copies file and state directory to another place, and returns the file there.
func (c *cluster) secondOperator(file string) string {
	c.t.Helper()
	dir := filepath.Join(c.dir, "second")
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		c.t.Fatal(err)
	}
	c.copied(filepath.Base(file), "second")
	c.copied(".slipway", "second")
	return filepath.Join(dir, filepath.Base(file))
}

// copied copies what has the first name in the test's directory to the second.
func (c *cluster) copied(from, to string) {
	c.t.Helper()
	if out, err := exec.Command("cp", "-a", filepath.Join(c.dir, from), filepath.Join(c.dir, to)).CombinedOutput(); err != nil {
		c.t.Fatalf("%v\n%s", err, out)
	}
}
