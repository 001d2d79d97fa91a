package clustertest

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/protobuf/proto"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
)

// etcdData is the folder /var/lib/etcd/member. It is zero if there is none.
type etcdData struct {
	mark   string // path of the mark in it
	origin string // ID of the restore or recovery that made it
	token  string // of its cluster
	member uint64 // 0 until etcd has started from it
	store  *store
}

func (d etcdData) revision() int64 {
	if d.store == nil {
		return 0
	}
	return d.store.revision
}

// wantedMark returns the path of the mark without which m's etcd does not start.
func (m *machine) wantedMark() string {
	p := m.programs["etcd"]
	return components.EtcdMarkFile(p.settings["--initial-cluster-token"], m.name).Path
}

// dataState models etcddata.State.
func (m *machine) dataState() node.EtcdDataState {
	switch ours := m.marks[m.data.mark]; {
	case m.data.member != 0 && len(m.marks) > 0 && !ours:
		return node.EtcdDataForeign
	case m.data.member != 0:
		return node.EtcdDataPresent
	case len(m.marks) == 0 || ours:
		return node.NoEtcdData
	case slices.ContainsFunc(m.aside, func(d etcdData) bool { return m.marks[d.mark] }):
		return node.EtcdDataAside
	}
	return node.EtcdDataMissing
}

// replaceData moves the machine's data aside, and puts next in its place.
func (m *machine) replaceData(next etcdData) {
	if m.data != (etcdData{}) {
		m.aside = append(m.aside, m.data)
	}
	m.data = next
}

var errEtcdRuns = errors.New("etcd runs: its data cannot be exchanged under it")

// restoreData models etcddata.Restore. in is the request, followed by the snapshot.
func (w *World) restoreData(m *machine, in []byte) error {
	var r node.EtcdRestoreRequest
	decoder := json.NewDecoder(bytes.NewReader(in))
	if err := decoder.Decode(&r); err != nil || m.data.origin == r.ID {
		return err
	}
	if m.has("etcd") {
		return errEtcdRuns
	}
	sum := node.Hash(in[decoder.InputOffset():])
	taken, known := w.snapshots[sum]
	if !known || sum != "sha256:"+r.SHA256 {
		return errors.New("the snapshot arrived damaged")
	}
	s, c := &store{taken.revision + r.Revision, taken.objects}, w.clusters[r.Token]
	if c == nil {
		c = w.newCluster(r.Token, r.InitialCluster, s)
	}
	if c.store.revision != s.revision {
		w.violate("%s is restored at revision %d, and the other members are at %d", m.name, s.revision, c.store.revision)
	}
	m.replaceData(etcdData{mark: r.Mark.Path, origin: r.ID, token: r.Token, member: c.find(m.isPeer).id, store: s})
	return nil
}

// recoverData models etcddata.Recover.
func (w *World) recoverData(m *machine, r node.EtcdRecoverRequest) error {
	switch {
	case r.Abandon || m.data.origin == r.ID:
		return nil
	case m.has("etcd"):
		return errEtcdRuns
	case r.Revision <= m.data.revision():
		return fmt.Errorf("raise the revision to %d: it is at %d", r.Revision, m.data.revision())
	}
	s := &store{r.Revision, m.data.store.objects}
	c := w.newCluster(r.ID, r.Member+"="+w.clusters[m.data.token].find(withID(m.data.member)).peer, s)
	m.replaceData(etcdData{mark: m.data.mark, origin: r.ID, token: r.ID, member: c.members[0].id, store: s})
	return nil
}

// snapshot returns a real database with its checksum. The database has s's revision, and one key in place of s's objects.
func (w *World) snapshot(s *store) ([]byte, error) {
	path := filepath.Join(w.Dir, "snapshot.db")
	defer os.Remove(path)
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	if err != nil {
		return nil, err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		keys, err := tx.CreateBucket([]byte("key"))
		if err != nil {
			return err
		}
		value, err := proto.Marshal(&mvccpb.KeyValue{
			Key: fmt.Append(nil, len(w.snapshots)), CreateRevision: s.revision, ModRevision: s.revision, Version: 1,
		})
		if err != nil {
			return err
		}
		return keys.Put(mvcc.RevToBytes(mvcc.Revision{Main: s.revision}, mvcc.NewRevBytes()), value)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return nil, err
	}
	hash, err := etcd.HashFile(path)
	if err != nil {
		return nil, err
	}
	content, err := os.ReadFile(path)
	sum := sha256.Sum256(content)
	content = append(content, sum[:]...)
	w.snapshots[node.Hash(content)], w.lastHash = s, hash
	return content, err
}
