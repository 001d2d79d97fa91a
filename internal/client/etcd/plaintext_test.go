package etcd

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestPlaintextSecrets(t *testing.T) {
	c, ctx := alone(t), t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	wantOld := func(when string, want bool) {
		t.Helper()
		if got, err := c.HasOldSecrets(ctx); got != want || err != nil {
			t.Errorf("%s: got %t and %v, want %t", when, got, err, want)
		}
	}
	key := func(i int) string { return fmt.Sprintf("/registry/secrets/shop/%03d", i) }
	wantOld("without Secrets", false)
	for first := 0; first < 3*page; first += 100 {
		var puts []clientv3.Op
		for i := range 100 {
			puts = append(puts, clientv3.OpPut(key(first+i), []string{"k8s:enc:secretbox:v1:a:x", "k8s:enc:kms:v2:b:x"}[i%2]))
		}
		must(c.api.Txn(ctx).Then(puts...).Commit())
	}
	must(c.api.Put(ctx, "/registry/secretstores/shop/other", "{}"))
	wantOld("all encrypted", false)
	must(nil, c.MarkOldSecrets(ctx, true))
	wantOld("marked", true)
	must(nil, c.MarkOldSecrets(ctx, false))
	wantOld("no longer marked", false)

	must(c.api.Put(ctx, key(page-1), "k8s\x00protobuf"))
	must(c.api.Put(ctx, key(2*page), `{"kind": "Secret"}`))
	wantOld("some in clear", true)
	var got []string
	for names, err := range c.PlaintextSecrets(ctx) {
		must(nil, err)
		got = append(got, fmt.Sprint(names))
	}
	if diff := cmp.Diff([]string{"[shop/199]", "[shop/400]"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
