package clustertest

import (
	"maps"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	// inClear is a field of a Secret that etcd holds without encryption. Its next write removes the field.
	inClear = "inClear"
	// ownKeys is the prefix under which the store has keys that are no objects of the API.
	ownKeys = "etcd//"
)

// storedAt returns what etcd has at a key. Of the API's objects, it shows only Secrets in clear, and all on one page.
func (s *store) storedAt(key string) (found []*mvccpb.KeyValue) {
	if s.objects[ownKeys+key] != nil {
		return []*mvccpb.KeyValue{{Key: []byte(key)}}
	}
	if !strings.HasPrefix(key, "/registry/secrets/") {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.objects)) {
		if s.objects[name][inClear] != nil {
			found = append(found, &mvccpb.KeyValue{Key: []byte("/registry/" + name), Value: []byte("k8s\x00")})
		}
	}
	return found
}

// changeData serves the requests by which Secrets in clear are found and erased.
func (s etcdServer) changeData(c *cluster, in, out any) error {
	var name string
	var effect func()
	switch in := in.(type) {
	case *pb.TxnRequest:
		found := &pb.RangeResponse{Kvs: c.store.storedAt(string(in.Compare[0].Key))}
		out.(*pb.TxnResponse).Responses = []*pb.ResponseOp{{Response: &pb.ResponseOp_ResponseRange{ResponseRange: found}}}
		return nil
	case *pb.PutRequest:
		name, effect = "Put "+string(in.Key), func() { c.put(ownKeys+string(in.Key), object{}) }
	case *pb.DeleteRangeRequest:
		name, effect = "Delete "+string(in.Key), func() { c.put(ownKeys+string(in.Key), nil) }
	case *pb.CompactionRequest:
		name, effect = "Compact "+s.m.name, func() { c.keepsPlaintext = false }
	case *pb.DefragmentRequest:
		name, effect = "Defragment "+s.m.name, func() {
			s.m.data.hasPlaintext = c.keepsPlaintext || len(c.store.storedAt("/registry/secrets/")) > 0
		}
	}
	return s.step(Step{Name: "etcd " + name}, func() error { effect(); return nil })
}
