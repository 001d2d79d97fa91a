package etcd

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/slipway/slipway/internal/base/boltfile"
	"github.com/slipway/slipway/internal/base/pipe"
)

// alone is a client of a real member that is a cluster by itself.
func alone(t *testing.T) *Client {
	t.Helper()
	dir := t.TempDir()
	t.Chdir(dir) // etcd takes the host and port of a URL for the name of a socket
	startMember(t, dir, "1", "1=unix://peer:1", embed.ClusterStateFlagNew)
	c, err := ConnectSocket(filepath.Join(dir, "client:1"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// startMember starts a member whose name is a number. It listens on the sockets client:NUMBER and peer:NUMBER.
func startMember(t *testing.T, dir, number, cluster, state string) {
	t.Helper()
	at := func(name string) []url.URL { return []url.URL{{Scheme: "unix", Host: name + ":" + number}} }
	config := embed.NewConfig()
	config.Name, config.Dir = number, filepath.Join(dir, "data"+number)
	config.ListenClientUrls, config.AdvertiseClientUrls = at("client"), at("client")
	config.ListenPeerUrls, config.AdvertisePeerUrls = at("peer"), at("peer")
	config.InitialCluster, config.ClusterState = cluster, state
	config.LogLevel, config.LogOutputs = "panic", []string{"stderr"}
	member, err := embed.StartEtcd(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(member.Close)
	select {
	case <-member.Server.ReadyNotify():
	case <-time.After(time.Minute):
		t.Fatal("etcd is not ready")
	}
}

// onFullDisk is a [Nearby] that cannot be installed.
type onFullDisk struct{ Nearby }

func (onFullDisk) IsUsable(context.Context) bool { return false }

func TestSnapshotOfAMachineWithAFullDisk(t *testing.T) {
	c := alone(t)
	c.nearby = onFullDisk{}
	if taken, err := c.StreamSnapshot(t.Context(), Passage{To: io.Discard, Temp: t.TempDir()}); err != nil || taken.Size == 0 {
		t.Errorf("got %+v, %v; want a snapshot", taken, err)
	}
}

// otherwise is a member whose own data has another hash than what it gives away.
type otherwise struct{ clientv3.Maintenance }

func (o otherwise) HashKV(ctx context.Context, endpoint string, revision int64) (*clientv3.HashKVResponse, error) {
	h, err := o.Maintenance.HashKV(ctx, endpoint, revision)
	if err == nil {
		h.Hash++
	}
	return h, err
}

// TestTakeCompares: a snapshot that is whole by its sum is taken only where its data is the member's, never compacted and compacted.
func TestTakeCompares(t *testing.T) {
	c := alone(t)
	for i := range 20 {
		if _, err := c.api.Put(t.Context(), fmt.Sprintf("/registry/%d", i%7), strings.Repeat("x", 100)); err != nil {
			t.Fatal(err)
		}
	}
	temp := t.TempDir()
	first, err := c.StreamSnapshot(t.Context(), Passage{To: io.Discard, Temp: temp})
	if err != nil || first.Revision != 21 || first.Compacted != -1 || first.Sum == 0 {
		t.Fatalf("%+v, %v", first, err)
	}
	if _, err := c.api.Compact(t.Context(), 10, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	if taken, err := c.StreamSnapshot(t.Context(), Passage{To: io.Discard, Temp: temp}); err != nil || taken.Compacted != 10 {
		t.Fatalf("%+v, %v", taken, err)
	}
	c.api.Maintenance = otherwise{c.api.Maintenance}
	if taken, err := c.StreamSnapshot(t.Context(), Passage{To: io.Discard, Temp: temp}); err == nil || !strings.Contains(err.Error(), "is not what the member holds") {
		t.Errorf("%+v, %v", taken, err)
	}
}

// A snapshot is taken only if its hash is the member's. So this compares our hash with etcd's, over many histories.
func TestHashIsThatOfEtcd(t *testing.T) {
	c, random, temp := alone(t), rand.New(rand.NewPCG(1, 2)), t.TempDir()
	var compacted int64
	for step := range 120 {
		key := fmt.Sprint("/registry/", random.IntN(4))
		op := []clientv3.Op{
			clientv3.OpPut(key, fmt.Sprint(step)), clientv3.OpPut(key, ""), clientv3.OpDelete(key), clientv3.OpDelete("/", clientv3.WithPrefix()),
		}[random.IntN(4)]
		done, err := c.api.Txn(t.Context()).Then(op).Commit()
		if err != nil {
			t.Fatal(err)
		}
		if at := done.Header.Revision - random.Int64N(3); at > compacted && random.IntN(4) == 0 {
			if _, err := c.api.Compact(t.Context(), at, clientv3.WithCompactPhysical()); err != nil {
				t.Fatal(err)
			}
			compacted = at
		}
		if compacted == done.Header.Revision { // etcd answers with the hash that it had before that compaction
			continue
		}
		if _, err := c.StreamSnapshot(t.Context(), Passage{To: io.Discard, Temp: temp}); err != nil {
			t.Fatalf("after step %d: %v", step, err)
		}
	}
}

// watcher calls itself with what is written to it.
type watcher func([]byte)

func (w watcher) Write(p []byte) (int, error) {
	w(p)
	return len(p), nil
}

func TestStreamedSnapshotLeavesNoFile(t *testing.T) {
	c, temp := alone(t), t.TempDir()
	if _, err := c.api.Put(t.Context(), "/registry/a", "b"); err != nil {
		t.Fatal(err)
	}
	var packed, unpacked bytes.Buffer
	_, err := c.StreamSnapshot(t.Context(), Passage{Temp: temp, To: watcher(func(p []byte) {
		if files, err := os.ReadDir(temp); err != nil || len(files) > 0 {
			t.Errorf("while it is taken: got the files %v, %v, want none", files, err)
		}
		packed.Write(p)
	})})
	if err := errors.Join(err, pipe.Unpack(&unpacked, pipe.Copier(&packed))); err != nil {
		t.Fatal(err)
	}
	snapshot := unpacked.Bytes()
	flipped := slices.Clone(snapshot)
	flipped[5000] ^= 1
	for want, content := range map[string][]byte{"": snapshot, "it is damaged": flipped, "no database": snapshot[:5000]} {
		_, err := PassSnapshot(Passage{To: io.Discard, Temp: temp}, func(w io.Writer) error {
			return pipe.Compress(w, pipe.Copier(bytes.NewReader(content)))
		})
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A member that compacts meanwhile cannot be compared with its snapshot, which is whole all the same.
func TestCompactionDuringASnapshot(t *testing.T) {
	c := alone(t)
	for range 5 {
		if _, err := c.api.Put(t.Context(), "/registry/a", "b"); err != nil {
			t.Fatal(err)
		}
	}
	compact := sync.OnceFunc(func() {
		if _, err := c.api.Compact(t.Context(), 3); err != nil {
			t.Error(err)
		}
	})
	found, err := c.StreamSnapshot(t.Context(), Passage{To: watcher(func([]byte) { compact() }), Temp: t.TempDir()})
	if !errors.Is(err, ErrCompacted) || found.Revision != 6 {
		t.Errorf("got revision %d, %v, want 6 and ErrCompacted", found.Revision, err)
	}
}

// write is one revision of a database: a value of a key, or its deletion.
type write struct {
	key     string
	value   []byte
	deleted bool
}

// database is a database as etcd keeps it, with these writes.
func database(t *testing.T, storage string, writes ...write) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "snapshot.db")
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		meta, err := tx.CreateBucket([]byte("meta"))
		if err != nil {
			return err
		}
		if err := meta.Put([]byte("storageVersion"), []byte(storage)); err != nil {
			return err
		}
		keys, err := tx.CreateBucket([]byte("key"))
		if err != nil {
			return err
		}
		for i, w := range writes {
			revision := append(binary.BigEndian.AppendUint64(nil, uint64(i+2)), '_')
			revision = binary.BigEndian.AppendUint64(revision, 0)
			if w.deleted {
				revision = append(revision, 't')
			}
			kv, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte(w.key), Value: w.value})
			if err != nil {
				return err
			}
			if err := keys.Put(revision, kv); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

// stored is an object as an API server stores it.
func stored(t *testing.T, o interface{ Marshal() ([]byte, error) }) []byte {
	t.Helper()
	raw, err := o.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	text, err := (&runtime.Unknown{Raw: raw}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return append([]byte("k8s\x00"), text...)
}

func storedNode(t *testing.T, name, role, version string) write {
	n := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"node-role.kubernetes.io/" + role: ""}}}
	n.Status.NodeInfo.KubeletVersion = version
	return write{key: "/registry/minions/" + name, value: stored(t, &n)}
}

func TestDropKeys(t *testing.T) {
	path := database(t, "3.6.0", write{key: "/token-a"}, write{key: "/toke"}, write{key: "/token-b"},
		write{key: "/token-a"}, write{key: "/token-b", deleted: true}, write{key: "/a/token-"}, write{})
	if err := DropKeys(path, "/token-"); err != nil {
		t.Fatal(err)
	}
	var left []string
	err := boltfile.View(path, func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("key")).ForEach(func(_, value []byte) error {
			var kv mvccpb.KeyValue
			err := proto.Unmarshal(value, &kv)
			left = append(left, string(kv.Key))
			return err
		})
	})
	if want := []string{"/toke", "/a/token-", ""}; err != nil || !slices.Equal(left, want) {
		t.Errorf("got %q and %v, want %q", left, err, want)
	}
}

func TestInspect(t *testing.T) {
	ca := write{key: "/registry/configmaps/kube-system/kube-root-ca.crt", value: stored(t, &corev1.ConfigMap{Data: map[string]string{"ca.crt": "PEM"}})}
	path := database(t, "3.6.0", ca, storedNode(t, "cp-1", "control-plane", "v1.29.4"), storedNode(t, "cp-1", "control-plane", "v1.30.3"),
		storedNode(t, "w-1", "worker", "v1.28.4"), storedNode(t, "cp-2", "control-plane", "v1.29.4"), write{key: "/registry/minions/cp-2", deleted: true},
		storedNode(t, "cp-3", "control-plane", "v1.30.3; reboot"),
		write{key: "/registry/secrets/default/s", value: []byte("k8s:enc:secretbox:v1:key1:…")})
	want := SnapshotInfo{Revision: 9, Keys: 5, Storage: "3.6.0", CA: "PEM", Kubelets: map[string]string{"cp-1": "v1.30.3"}}
	got, err := InspectSnapshot(path)
	if d := cmp.Diff(want, got); err != nil || d != "" {
		t.Errorf("%v (-want +got):\n%s", err, d)
	}
}

func TestInspectRefuses(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.db")
	if err := os.WriteFile(path, []byte(strings.Repeat("no database ", 2000)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := InspectSnapshot(path); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("%v", err)
	}
	if _, err := InspectSnapshot(database(t, "3.6.0", write{key: "/registry/minions/cp-1", value: []byte("k8s\x00rubbish")})); err == nil || !strings.Contains(err.Error(), "minions/cp-1") {
		t.Errorf("%v", err)
	}
}
