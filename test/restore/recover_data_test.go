//go:build torture

package restore

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/test/harness"
)

// recoversBehind loses the two control planes that went on for 60,000 writes while the third was away. The third tells how old its data is,
// and whoever followed the others is told to read anew.
func recoversBehind(c *harness.Cluster, file string, before map[string]string, whole time.Duration) {
	c.T.Helper()
	time.Sleep(2 * time.Second) // the last write has reached all
	c.Lab("kill", "cp-1")
	was := writes(c, "cp-2", c.Net+".12", 60_000)
	c.Lab("kill", "cp-2", "cp-3")
	c.Lab("start", "cp-1")
	harness.Eventually(c.T, 2*time.Minute, "a member that waits for the others", func() error {
		if out := c.Exec("cp-1", "sh", "-c", "ss -Hltn sport = :2380"); out == "" {
			return errors.New("it does not listen")
		}
		return nil
	})
	kept := filepath.Join(c.T.TempDir(), "kept.db")
	c.Says(c.Run("etcd", "snapshot", "-f", file, kept), 0, "of cp-1", "sum and data verified", "taken without quorum")
	held, err := etcd.InspectSnapshot(kept)
	if err != nil || held.Revision >= was-60_000 || held.Keys < len(before) {
		c.T.Errorf("the snapshot has revision %d, %d keys, %v; the others reached %d", held.Revision, held.Keys, err, was)
	}
	c.Says(c.Run("etcd", "recover", "-f", file, goneBoth), 3, "cp-1 becomes the only member", fmt.Sprintf("up to revision %d", held.Revision), "It was last written to at", "ago: what was written after that is lost", "nothing was changed")
	recoversKilled(c, file, whole)
	if got := c.MembersAt("cp-1"); got != "cp-1" { // the file declares the dead ones, so no apply has followed
		c.T.Errorf("members are %q", got)
	}
	recovered(c, before)
	c.ToldToReadAnew(was)
	growsBack(c, before)
}

// writes makes that many revisions through a machine's member, and returns the last.
func writes(c *harness.Cluster, machine, address string, revisions int) (last int64) {
	c.T.Helper()
	client := c.EtcdClient(machine, address)
	harness.Eventually(c.T, time.Minute, "a leader", func() error { // the machine that has just died may have led
		_, err := client.Put(c.T.Context(), "slipway-test/x", "")
		return err
	})
	var g errgroup.Group
	g.SetLimit(256)
	began := time.Now()
	for range revisions {
		g.Go(func() error {
			_, err := client.Put(c.T.Context(), "slipway-test/x", "")
			return err
		})
	}
	if err := g.Wait(); err != nil {
		c.T.Fatal(err)
	}
	end, err := client.Put(c.T.Context(), "slipway-test/x", "")
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Logf("%d writes took %.0f s", revisions, time.Since(began).Seconds())
	return end.Header.Revision
}

// recoversDamaged ruins the logs of two members, which still have their folders: etcd ends as often as it starts there.
// It returns about how long the recovery took without its apply.
func recoversDamaged(c *harness.Cluster, file string, before map[string]string) time.Duration {
	c.T.Helper()
	time.Sleep(2 * time.Second) // the last write has reached all
	for _, m := range []string{"cp-2", "cp-3"} {
		c.Exec(m, "sh", "-c", "for f in /var/lib/etcd/member/wal/*.wal; do dd if=/dev/urandom of=$f bs=4k count=16 conv=notrunc status=none; done; sync")
	}
	c.Lab("kill", "cp-1", "cp-2", "cp-3")
	c.Lab("start", "cp-1", "cp-2", "cp-3")
	harness.Eventually(c.T, 2*time.Minute, "quorum to be lost", func() error {
		if r := c.Run("plan", "-f", file); r.Code != 5 || !strings.Contains(strings.Join(strings.Fields(r.Stdout+r.Stderr), " "), "cannot start from") {
			return fmt.Errorf("exit %d\n%s%s", r.Code, r.Stdout, r.Stderr)
		}
		return nil
	})
	c.Says(c.Run("etcd", "recover", "-f", file, "--gone", "cp-1"), 1, "whose etcd member runs")
	r := c.Run("etcd", "recover", "-f", file, "--yes")
	c.Says(r, 0, "cp-1 becomes the only member", "cannot start from it")
	c.T.Logf("recovered in %.1f s", r.Took.Seconds())
	recovered(c, before)
	c.IsOf(file, 1, 2, 3) // the same command has let the others join again
	return r.Took / 2
}
