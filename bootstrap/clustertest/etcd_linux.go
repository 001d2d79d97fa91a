package clustertest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
)

// cluster is one membership of etcd. Its members agree at once: only one that is stopped falls behind.
type cluster struct {
	id      uint64
	members []member
	leader  uint64 // 0 without a quorum
	store   *store
	// recovered is the token of the cluster that a recovery has made of this one, by removing all members but one.
	recovered string
	size      int64  // of the database, in bytes
	noSpace   bool   // the alarm
	format    string // the minor version of etcd that all members must have at least; "" until all have run
	goesBack  string // the minor version that a downgrade has asked for; "" without one
	// keepsPlaintext says that a Secret was encrypted since the last compaction.
	keepsPlaintext bool
}

// hasRoom reports whether the member on m takes a write. As in etcd, it raises the alarm if not, and nothing else clears that.
func (c *cluster) hasRoom(m *machine) bool {
	if quota := m.etcdQuota(); quota > 0 && c.size >= quota {
		c.noSpace = true
	}
	return !c.noSpace
}

// etcdQuota returns the quota of the member on m, or 0 if it has no such flag.
func (m *machine) etcdQuota() int64 {
	quota, _ := strconv.ParseInt(m.programs["etcd"].settings["--quota-backend-bytes"], 10, 64)
	return quota
}

type member struct {
	id               uint64
	name, peer       string
	learner, started bool
}

// newCluster founds a cluster with the members of an --initial-cluster flag.
func (w *World) newCluster(token, initial string, s *store) *cluster {
	c := &cluster{id: w.newID(), store: s}
	for entry := range strings.SplitSeq(initial, ",") {
		name, peer, _ := strings.Cut(entry, "=")
		c.members = append(c.members, member{id: w.newID(), name: name, peer: peer})
	}
	w.clusters[token] = c
	return c
}

// find returns the first member that matches, or nil.
func (c *cluster) find(matches func(member) bool) *member {
	if i := slices.IndexFunc(c.members, matches); i >= 0 {
		return &c.members[i]
	}
	return nil
}

func withID(id uint64) func(member) bool { return func(e member) bool { return e.id == id } }

func (m *machine) isPeer(e member) bool { return e.peer == "https://"+m.address+":2380" }

// memberOn returns the member that runs on m, or nil. A member that was removed does not run.
func (w *World) memberOn(m *machine) *member {
	if m == nil || m.data.member == 0 || !m.works("etcd") || m.broken == staleMember || m.data.mark != m.wantedMark() {
		return nil
	}
	c := w.clusters[m.data.token]
	if m.etcdMinor() < c.format {
		return nil
	}
	for token := c.recovered; token != "" && !m.cutOff; token = w.clusters[token].recovered {
		if w.clusters[token].leader != 0 && w.isAdmitted(m, token) { // it tells the member that it was removed
			return nil
		}
	}
	return c.find(withID(m.data.member))
}

// runs reports whether a member of c runs where the others look for it. The only member may run anywhere.
func (w *World) runs(c *cluster, e member) bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		return w.clusters[m.data.token] == c && m.data.member == e.id && w.memberOn(m) != nil && !m.cutOff &&
			(m.isPeer(e) || len(c.members) == 1)
	})
}

// live returns the cluster that has a quorum, or nil.
func (w *World) live() *cluster {
	if c := w.clusters[w.serving]; c != nil && c.leader != 0 {
		return c
	}
	return nil
}

// votes reports whether m's member is a voter in a cluster with a quorum.
func (w *World) votes(m *machine) bool {
	e := w.memberOn(m)
	return e != nil && !e.learner && w.clusters[m.data.token].leader != 0 && w.runs(w.clusters[m.data.token], *e)
}

func (w *World) servesAPI(m *machine) bool { return m.works("kube-apiserver") && w.votes(m) }

// runEtcd starts members that have no data yet, and elects leaders.
func (w *World) runEtcd() {
	for _, m := range w.machines {
		if m.works("etcd") && m.data.member == 0 && m.data.mark == m.wantedMark() {
			w.bootstrap(m)
		}
	}
	for _, c := range w.clusters {
		var running []uint64
		voters := 0
		for _, e := range c.members {
			if !e.learner {
				voters++
				if w.runs(c, e) {
					running = append(running, e.id)
				}
			}
		}
		if len(running) <= voters/2 {
			c.leader = 0
		} else if !slices.Contains(running, c.leader) {
			c.leader = running[0]
		}
		w.agreeOnFormat(c)
	}
}

// bootstrap starts a member without data by its flags. As in etcd, it founds a cluster or joins one, and cannot take the
// place of a member that has run.
func (w *World) bootstrap(m *machine) {
	flags := m.programs["etcd"].settings
	token, initial := flags["--initial-cluster-token"], flags["--initial-cluster"]
	c := w.clusters[token]
	if flags["--initial-cluster-state"] == "existing" {
		if token, c = w.serving, w.live(); c == nil || len(c.members) != strings.Count(initial, "=") || c.goesBack != "" {
			return
		}
	} else if c == nil {
		c = w.newCluster(token, initial, &store{revision: 1})
	}
	if e := c.find(m.isPeer); e != nil && !e.started {
		m.data.token, m.data.member, m.data.store = token, e.id, c.store
	}
}

// replicate gives the members of a cluster with a quorum its latest data.
func (w *World) replicate() {
	for _, m := range w.machines {
		if e, c := w.memberOn(m), w.clusters[m.data.token]; e != nil && c.leader != 0 && w.runs(c, *e) {
			e.name, e.started, m.data.store = m.name, true, c.store
		}
	}
}

// etcdData is the folder /var/lib/etcd/member. It is zero if there is none.
type etcdData struct {
	mark   string // path of the mark in it
	origin string // ID of the restore or recovery that made it
	token  string // of its cluster
	member uint64 // 0 until etcd has started from it
	store  *store

	damaged      bool // etcd cannot start from it
	unexaminable bool // the check of it fails
	hasPlaintext bool // of Secrets, perhaps only in former revisions or in free pages
}

var errDamaged = errors.New("etcd ends and says: the database is damaged")

// checkData models etcddata.Check.
func (w *World) checkData(d etcdData) node.EtcdCheck {
	if d.member == 0 {
		return node.EtcdCheck{}
	}
	if d.damaged {
		return node.EtcdCheck{HasData: true, Broken: errDamaged.Error()}
	}
	found := node.EtcdCheck{HasData: true, Revision: d.revision(), Last: etcd.LogPosition{Term: 1, Index: uint64(d.revision())}}
	for _, e := range w.clusters[d.token].list() {
		found.Members = append(found.Members, etcd.Member{
			ID: e.ID, Name: e.Name, Learner: e.IsLearner, Peer: e.PeerURLs[0], Client: strings.Join(e.ClientURLs, ""),
		})
	}
	return found
}

func (d etcdData) revision() int64 {
	if d.store == nil {
		return 0
	}
	return d.store.revision
}

// isAdmitted reports whether the firewall of a machine with data of the cluster token lets m reach its etcd.
func (w *World) isAdmitted(m *machine, token string) bool {
	return slices.ContainsFunc(w.machines, func(peer *machine) bool {
		rules := peer.resources[node.RestrictTableID].Firewall
		if peer.data.token != token || rules == nil {
			return peer.data.token == token
		}
		return slices.ContainsFunc(slices.Concat(rules.Groups[node.ControlPlanes], rules.Groups[node.GivenUp]),
			func(p netip.Prefix) bool { return p.Addr().String() == m.address })
	})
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

// prepareData models etcddata.Prepare.
func (m *machine) prepareData(r node.EtcdRestoreRequest) error {
	m.prepared = r.ID
	return nil
}

// restoreData models etcddata.Restore.
func (w *World) restoreData(m *machine, r node.EtcdRestoreRequest) error {
	if m.data.origin == r.ID {
		return nil
	}
	if m.has("etcd") {
		return errEtcdRuns
	}
	taken, known := w.snapshots["sha256:"+r.SHA256]
	if !known || m.prepared != r.ID {
		return errors.New("the snapshot was not prepared")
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
	case m.data.damaged:
		return errDamaged
	case r.Revision <= m.data.revision():
		return fmt.Errorf("raise the revision to %d: it is at %d", r.Revision, m.data.revision())
	}
	s := &store{r.Revision, m.data.store.objects}
	c := w.newCluster(r.ID, r.Member+"="+w.clusters[m.data.token].find(withID(m.data.member)).peer, s)
	c.format, c.goesBack = w.clusters[m.data.token].format, w.clusters[m.data.token].goesBack
	w.clusters[m.data.token].recovered = r.ID
	m.replaceData(etcdData{mark: m.data.mark, origin: r.ID, token: r.ID, member: c.members[0].id, store: s})
	return nil
}

// snapshot returns a real database with its checksum. The database has s's revision, and in place of s's objects
// one Lease, which dates it.
func (w *World) snapshot(s *store) ([]byte, error) {
	var lease bytes.Buffer
	err := protobuf.NewSerializer(scheme.Scheme, scheme.Scheme).Encode(&coordinationv1.Lease{
		TypeMeta: metav1.TypeMeta{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"},
		Spec:     coordinationv1.LeaseSpec{RenewTime: new(metav1.NowMicro())},
	}, &lease)
	if err != nil {
		return nil, err
	}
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
			Key: fmt.Append(nil, "/registry/leases/", len(w.snapshots)), Value: lease.Bytes(),
			CreateRevision: s.revision, ModRevision: s.revision, Version: 1,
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

// etcdServer answers a process's gRPC requests to the member on m. Unlike etcd, it lets a caller remove or promote a
// member at the cost of the quorum, so that the invariants judge Slipway's own checks.
type etcdServer struct {
	*Process
	m *machine
}

func (s etcdServer) unary(ctx context.Context, method string, in, out any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
	return s.request(ctx, func() error {
		self := s.w.memberOn(s.m)
		if self == nil {
			return errRefused
		}
		c := s.w.clusters[s.m.data.token]
		header := &pb.ResponseHeader{ClusterId: c.id, MemberId: self.id, Revision: s.m.data.revision()}
		switch out := out.(type) { // these need no quorum
		case *pb.StatusResponse:
			out.Header, out.Leader, out.IsLearner, out.Version = header, c.leader, self.learner, s.m.programs["etcd"].version
			out.StorageVersion, out.DowngradeInfo = cmp.Or(c.format, s.m.etcdMinor())+".0", &pb.DowngradeInfo{Enabled: c.goesBack != ""}
			out.DbSize, out.DbSizeQuota = c.size, s.m.etcdQuota()
			if c.noSpace {
				out.Errors = []string{"memberID:1 alarm:NOSPACE "}
			}
			if s.m.cutOff {
				out.Leader = 0
			}
			out.RaftIndex, out.RaftAppliedIndex = uint64(header.Revision), uint64(header.Revision)
			return nil
		case *pb.HashKVResponse:
			out.Hash, out.HashRevision, out.CompactRevision = s.w.lastHash.Sum, s.w.lastHash.Revision, s.w.lastHash.Compacted
			return nil
		case *pb.MemberListResponse:
			if out.Members = c.list(); !in.(*pb.MemberListRequest).Linearizable {
				return nil
			}
		case *pb.RangeResponse:
			out.Header, out.Count = header, int64(len(c.store.objects))
			out.Kvs = c.store.storedAt(string(in.(*pb.RangeRequest).Key))
		}
		if !s.w.votes(s.m) {
			return errors.New("etcdserver: no leader, or the member is a learner")
		}
		return s.change(c, path.Base(method), in, out)
	})
}

// change serves the requests that change c.
func (s etcdServer) change(c *cluster, method string, in, out any) error {
	var target member
	var effect func()
	if named, ok := in.(interface{ GetID() uint64 }); ok {
		e := c.find(withID(named.GetID()))
		if e == nil {
			return rpctypes.ErrGRPCMemberNotFound
		}
		target = *e
	}
	switch in := in.(type) {
	case *pb.RangeRequest, *pb.MemberListRequest:
		return nil
	case *pb.TxnRequest, *pb.PutRequest, *pb.DeleteRangeRequest, *pb.CompactionRequest, *pb.DefragmentRequest:
		return s.changeData(c, in, out)
	case *pb.AlarmRequest:
		if in.Action == pb.AlarmRequest_DEACTIVATE {
			return s.step(Step{Name: "etcd AlarmDisarm"}, func() error { c.noSpace = false; return nil })
		}
		if c.noSpace {
			out.(*pb.AlarmResponse).Alarms = []*pb.AlarmMember{{MemberID: c.members[0].id, Alarm: pb.AlarmType_NOSPACE}}
		}
		return nil
	case *pb.DowngradeRequest:
		return s.downgrade(c, in)
	case *pb.MoveLeaderRequest:
		if target = *c.find(withID(in.TargetID)); !s.w.runs(c, target) {
			return errors.New("etcdserver: request timed out, leader transfer took too long")
		}
		return s.step(Step{Name: "etcd MoveLeader"}, func() error { c.leader = target.id; return nil })
	case *pb.MemberAddRequest:
		target = member{id: s.w.newID(), peer: in.PeerURLs[0], learner: in.IsLearner}
		if c.find(func(e member) bool { return e.peer == target.peer || e.learner }) != nil {
			return rpctypes.ErrGRPCTooManyLearners
		}
		if slices.ContainsFunc(s.w.machines, func(m *machine) bool { return m.fromKubeadm && s.w.votes(m) }) {
			s.w.violate("a member is added while one of kubeadm votes, which may be in a downgrade")
		}
		effect = func() {
			c.members = append(c.members, target)
			out := out.(*pb.MemberAddResponse)
			out.Members = c.list()
			out.Member = out.Members[len(out.Members)-1]
		}
	case *pb.MemberPromoteRequest:
		if !target.learner {
			return rpctypes.ErrGRPCMemberNotLearner
		}
		effect = func() { c.find(withID(target.id)).learner = false }
	case *pb.MemberUpdateRequest:
		if c.find(func(e member) bool { return e.peer == in.PeerURLs[0] }) != nil {
			return rpctypes.ErrGRPCPeerURLExist
		}
		effect = func() { c.find(withID(target.id)).peer = in.PeerURLs[0] }
	case *pb.MemberRemoveRequest:
		effect = func() { c.members = slices.DeleteFunc(c.members, withID(target.id)) }
	default:
		return s.w.unknown(method)
	}
	name := target.name
	if name == "" { // it has not started yet
		name = s.w.at(target.peer).name
	}
	return s.step(Step{Name: "etcd " + method + " " + name}, func() error {
		if s.here == nil || !strings.HasPrefix(s.command.Name, "reset") { // a machine that leaves by itself keeps its data
			s.w.requireSnapshot("the members change")
		}
		effect()
		return nil
	})
}

// list returns the members as etcd lists them: one that has never started has no name and no client URL.
func (c *cluster) list() (list []*pb.Member) {
	for _, e := range c.members {
		m := &pb.Member{ID: e.id, Name: e.name, PeerURLs: []string{e.peer}, IsLearner: e.learner}
		if e.started {
			m.ClientURLs = []string{strings.Replace(e.peer, ":2380", ":2379", 1)}
		}
		list = append(list, m)
	}
	return list
}

// stream serves the only stream that commands ask for, a snapshot.
func (s etcdServer) stream(
	ctx context.Context, _ *grpc.StreamDesc, _ *grpc.ClientConn, method string, _ grpc.Streamer, _ ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream := new(snapshotStream)
	return stream, s.request(ctx, func() error {
		if path.Base(method) != "Snapshot" {
			return s.w.unknown(method)
		}
		if s.w.memberOn(s.m) == nil {
			return errRefused
		}
		return s.step(Step{Name: snapshotStep}, func() (err error) {
			stream.content, err = s.w.snapshot(s.m.data.store)
			return err
		})
	})
}

const snapshotStep = "etcd Snapshot"

type snapshotStream struct {
	grpc.ClientStream
	content []byte
}

func (*snapshotStream) SendMsg(any) error { return nil }

func (*snapshotStream) CloseSend() error { return nil }

func (s *snapshotStream) RecvMsg(out any) error {
	if s.content == nil {
		return io.EOF
	}
	out.(*pb.SnapshotResponse).Blob, s.content = s.content, nil
	return nil
}
