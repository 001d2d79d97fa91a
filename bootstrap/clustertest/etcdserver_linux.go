package clustertest

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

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
			out.Header, out.Leader, out.IsLearner, out.Version = header, c.leader, self.learner, "3.6.0"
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
		s.w.requireSnapshot("the members change")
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
