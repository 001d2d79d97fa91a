//go:build torture

package test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/slipway/slipway/internal/client/etcd"
)

// recoversBehind loses the two control planes that went on for 60,000 writes while the third was away. The third tells how old its data is,
// and whoever followed the others is told to read anew.
func (c *cluster) recoversBehind(file string, before map[string]string, whole time.Duration) {
	c.t.Helper()
	time.Sleep(2 * time.Second) // the last write has reached all
	c.lab("kill", "cp-1")
	was := c.writes("cp-2", c.net+".12", 60_000)
	c.lab("kill", "cp-2", "cp-3")
	c.lab("start", "cp-1")
	eventually(c.t, 2*time.Minute, "a member that waits for the others", func() error {
		if out := c.exec("cp-1", "sh", "-c", "ss -Hltn sport = :2380"); out == "" {
			return errors.New("it does not listen")
		}
		return nil
	})
	kept := filepath.Join(c.t.TempDir(), "kept.db")
	c.says(c.run("etcd", "snapshot", "-f", file, kept), 0, "of cp-1", "sum and data verified", "taken without quorum")
	held, err := etcd.InspectSnapshot(kept)
	if err != nil || held.Revision >= was-60_000 || held.Keys < len(before) {
		c.t.Errorf("the snapshot has revision %d, %d keys, %v; the others reached %d", held.Revision, held.Keys, err, was)
	}
	c.says(c.run("etcd", "recover", "-f", file, goneBoth), 3, "cp-1 becomes the only member", fmt.Sprintf("up to revision %d", held.Revision), "It was last written to at", "ago: what was written after that is lost", "nothing was changed")
	c.recoversKilled(file, whole)
	c.recovered(before)
	c.toldToReadAnew(was)
	c.growsBack(before)
}

// writes makes that many revisions through a machine's member, and returns the last.
func (c *cluster) writes(machine, address string, revisions int) (last int64) {
	c.t.Helper()
	const pki = "/etc/kubernetes/pki/etcd/"
	read := func(name string) []byte { return []byte(c.exec(machine, "cat", pki+name)) }
	pair, err := tls.X509KeyPair(read("healthcheck-client.crt"), read("healthcheck-client.key"))
	if err != nil {
		c.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(read("ca.crt"))
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + address + ":2379"}, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) {
			return c.dialFrom(machine)(ctx, "tcp", to)
		})},
		TLS: &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, MinVersion: tls.VersionTLS12}})
	if err != nil {
		c.t.Fatal(err)
	}
	defer client.Close()
	eventually(c.t, time.Minute, "a leader", func() error { // the machine that has just died may have led
		_, err := client.Put(c.t.Context(), "slipway-test/x", "")
		return err
	})
	var g errgroup.Group
	g.SetLimit(256)
	began := time.Now()
	for range revisions {
		g.Go(func() error {
			_, err := client.Put(c.t.Context(), "slipway-test/x", "")
			return err
		})
	}
	if err := g.Wait(); err != nil {
		c.t.Fatal(err)
	}
	end, err := client.Put(c.t.Context(), "slipway-test/x", "")
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Logf("%d writes took %.0f s", revisions, time.Since(began).Seconds())
	return end.Header.Revision
}

// recoversDamaged ruins the logs of two members, which still have their folders: etcd ends as often as it starts there.
// It returns how long the recovery took.
func (c *cluster) recoversDamaged(file string, before map[string]string) time.Duration {
	c.t.Helper()
	time.Sleep(2 * time.Second) // the last write has reached all
	for _, m := range []string{"cp-2", "cp-3"} {
		c.exec(m, "sh", "-c", "for f in /var/lib/etcd/member/wal/*.wal; do dd if=/dev/urandom of=$f bs=4k count=16 conv=notrunc status=none; done; sync")
	}
	c.lab("kill", "cp-1", "cp-2", "cp-3")
	c.lab("start", "cp-1", "cp-2", "cp-3")
	eventually(c.t, 2*time.Minute, "quorum to be lost", func() error {
		if r := c.run("plan", "-f", file); r.code != 5 || !strings.Contains(strings.Join(strings.Fields(r.stdout+r.stderr), " "), "cannot start from") {
			return fmt.Errorf("exit %d\n%s%s", r.code, r.stdout, r.stderr)
		}
		return nil
	})
	c.says(c.run("etcd", "recover", "-f", file, "--gone", "cp-1"), 1, "whose etcd member runs")
	r := c.run("etcd", "recover", "-f", file, "--yes")
	c.says(r, 0, "cp-1 becomes the only member", "cannot start from it")
	c.t.Logf("recovered in %.1f s", r.took.Seconds())
	c.recovered(before)
	c.becomes(1, 2, 3)
	c.unlost(before)
	return r.took
}
