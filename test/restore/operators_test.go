//go:build torture

package restore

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

	"github.com/slipway/slipway/test/harness"
)

// twoOperators has a second operator, with a copy of file and state directory, come in the way of a restore that was killed while etcd was
// stopping. Only --accept break-lock gets past it, and the first operator learns of that. A new restore, which the second
// operator finishes, saves what the cluster has stored meanwhile.
func twoOperators(c *harness.Cluster, t *testing.T, file, archive string, archived map[string]string) {
	other := secondOperator(c, file)
	c.KilledAt(`stop +static pod etcd`, "backup", "restore", "-f", file, archive, "--yes")
	for _, verb := range []string{"plan", "status"} {
		r := c.Run(verb, "-f", other)
		if text := r.Stdout + r.Stderr; !strings.Contains(text, "a restore of "+archive) {
			t.Errorf("%s does not report the restore: exit %d\n%s", verb, r.Code, text)
		}
	}
	r := c.Run("apply", "-f", other)
	c.Says(r, 3, "is unfinished", "slipway backup restore ", "-f "+other)
	t.Logf("the second operator's apply was refused after %.1f s:\n%s", r.Took.Seconds(), r.Stderr)

	r = c.Run("apply", "-f", other, "--accept=break-lock", "--yes")
	if r.Code != 0 {
		t.Fatalf("apply --accept break-lock: exit %d\n%s", r.Code, r.Stderr)
	}
	t.Logf("with --accept break-lock it took %.1f s", r.Took.Seconds())
	const acknowledged = 50
	client := c.Freshly()
	for i := range acknowledged {
		o := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("meantime-%02d", i)}}
		if _, err := client.CoreV1().ConfigMaps(harness.RestoredNamespace).Create(context.Background(), o, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}

	c.Says(c.Run("backup", "restore", "-f", file, archive, "--yes"), 3, "another operator has finished or given up")
	c.KilledAt(`cluster +data +done`, "backup", "restore", "-f", file, archive, "--yes")
	r = c.Run("backup", "restore", "-f", other, archive, "--yes")
	c.Says(r, 0)
	t.Logf("the second operator has finished the restore in %.1f s", r.Took.Seconds())
	c.Must("apply", "-f", file)
	if err := harness.SameContents(archived, c.Contents()); err != nil {
		t.Error(err)
	}
	snapshots, err := filepath.Glob(filepath.Join(c.Dir, ".slipway", c.Name, "snapshots", "*-before-restore.slipway"))
	if err != nil || len(snapshots) == 0 {
		t.Fatalf("the restore has saved no snapshot: %v", err)
	}
	kept := slices.Max(snapshots)
	snapshot, err := os.ReadFile(c.PlainSnapshot(kept))
	if err != nil {
		t.Fatal(err)
	}
	lost := 0
	for i := range acknowledged {
		if !bytes.Contains(snapshot, fmt.Appendf(nil, "/registry/configmaps/%s/meantime-%02d", harness.RestoredNamespace, i)) {
			lost++
		}
	}
	t.Logf("of %d writes that were acknowledged in the meantime, %d are lost", acknowledged, lost)
	if lost > 0 {
		t.Errorf("%s lacks %d of them", kept, lost)
	}
}

// oneAtATime has two operators apply the same change: the one who comes second is refused while the first is at work.
func oneAtATime(c *harness.Cluster, t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	changed := bytes.Replace(text, []byte("allow_slow_disk = true"), []byte("allow_slow_disk = true\n  quota_gib = 3"), 1) // restarts etcd, one member after the other
	if err := os.WriteFile(file, changed, 0o600); err != nil {
		t.Fatal(err)
	}
	other := secondOperator(c, file)
	before := c.Manifests("cp-1", "cp-2", "cp-3")
	first := make(chan harness.Result, 1)
	go func() { first <- c.Run("apply", "-f", file) }()
	harness.Eventually(t, 3*time.Minute, "the first apply to change a manifest", func() error {
		if c.Manifests("cp-1", "cp-2", "cp-3") == before {
			return errors.New("none has changed")
		}
		return nil
	})
	r := c.Run("apply", "-f", other)
	c.Says(r, 1, "slipway apply by", "is at work", "run this again when that has ended")
	t.Logf("refused after %.1f s:\n%s", r.Took.Seconds(), r.Stderr)
	if r := <-first; r.Code != 0 {
		t.Fatalf("the first operator's apply: exit %d\n%s", r.Code, r.Stderr)
	}
	c.Must("apply", "-f", other)
}

// secondOperator copies file and state directory to another place, and returns the file there.
func secondOperator(c *harness.Cluster, file string) string {
	c.T.Helper()
	dir := filepath.Join(c.Dir, "second")
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		c.T.Fatal(err)
	}
	copied(c, filepath.Base(file), "second")
	copied(c, ".slipway", "second")
	return filepath.Join(dir, filepath.Base(file))
}

// copied copies what has the first name in the test's directory to the second.
func copied(c *harness.Cluster, from, to string) {
	c.T.Helper()
	if out, err := exec.Command("cp", "-a", filepath.Join(c.Dir, from), filepath.Join(c.Dir, to)).CombinedOutput(); err != nil {
		c.T.Fatalf("%v\n%s", err, out)
	}
}
