//go:build bench

package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/test/harness"
)

const (
	fillNamespaces = 100
	fillLabel      = "filled"
)

func fillNamespace(i int) string { return fmt.Sprint("fill-", i%fillNamespaces) }

func fillName(i int) string { return fmt.Sprintf("object-%07d", i) }

func isCustomShape() bool { return os.Getenv("BENCH_SHAPE") == "custom" }

// fillResources returns the resources that [fill] makes objects of.
func fillResources() []schema.GroupVersionResource {
	if isCustomShape() {
		return []schema.GroupVersionResource{{Group: "example.com", Version: "v1", Resource: "reports"}}
	}
	return []schema.GroupVersionResource{{Version: "v1", Resource: "secrets"}, {Version: "v1", Resource: "configmaps"}}
}

const reportsDefinition = `{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "reports.example.com"},
"spec": {"group": "example.com", "scope": "Namespaced", "names": {"plural": "reports", "kind": "Report"},
"versions": [{"name": "v1", "served": true, "storage": true,
"schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}`

// fill gives etcd about that much data. 450 MB are 14,000 Secrets and 11,000 ConfigMaps, or 90,000 custom resources.
// It returns how long the Secrets have taken.
func fill(t *testing.T, c *harness.Cluster, config *rest.Config, megabytes int) (secrets time.Duration) {
	t.Helper()
	config = rest.CopyConfig(config)
	config.QPS, config.Timeout = -1, time.Minute
	client, err := kube.ConnectWithConfig(config)
	harness.NoError(t, err)
	core, ctx := client.Typed.CoreV1(), t.Context()
	create := func(count int, one func(metav1.ObjectMeta) error) {
		var group errgroup.Group
		group.SetLimit(32)
		for i := range count {
			group.Go(func() error {
				meta := metav1.ObjectMeta{Namespace: fillNamespace(i), Name: fillName(i), Labels: map[string]string{fillLabel: ""}}
				ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
				defer cancel()
				return until(ctx, func() error {
					if err := one(meta); !apierrors.IsAlreadyExists(err) {
						return err
					}
					return nil
				})
			})
		}
		harness.NoError(t, group.Wait())
	}
	create(fillNamespaces, func(meta metav1.ObjectMeta) error {
		_, err := core.Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: meta.Namespace}}, metav1.CreateOptions{})
		return err
	})
	post := func(path, body string) error {
		return core.RESTClient().Post().AbsPath(path).SetHeader("Content-Type", "application/json").Body([]byte(body)).Do(ctx).Error()
	}
	if isCustomShape() {
		harness.NoError(t, post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", reportsDefinition))
		create(1, func(meta metav1.ObjectMeta) error {
			return post("/apis/example.com/v1/namespaces/"+meta.Namespace+"/reports", fmt.Sprintf(
				`{"apiVersion": "example.com/v1", "kind": "Report", "metadata": {"name": %q, "labels": {%q: ""}}, "text": %q}`,
				meta.Name, fillLabel, settings(3200)))
		})
		copyReport(t, c, megabytes*200)
		return 0
	}
	const size = 15_500
	began := time.Now()
	create(megabytes*14_000/450, func(meta metav1.ObjectMeta) error {
		_, err := core.Secrets(meta.Namespace).Create(ctx,
			&corev1.Secret{ObjectMeta: meta, StringData: map[string]string{"values": settings(size)}}, metav1.CreateOptions{})
		return err
	})
	secrets = time.Since(began)
	create(megabytes*11_000/450, func(meta metav1.ObjectMeta) error {
		_, err := core.ConfigMaps(meta.Namespace).Create(ctx,
			&corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"values": settings(size)}}, metav1.CreateOptions{})
		return err
	})
	return secrets
}

// copyReport writes variants of the one Report into etcd, until there are count. The API would take ten times as long.
func copyReport(t *testing.T, c *harness.Cluster, count int) {
	t.Helper()
	member, ctx := c.EtcdClient("cp-1", c.At("cp-1")), t.Context()
	key := func(i int) string { return "/registry/example.com/reports/" + fillNamespace(i) + "/" + fillName(i) }
	first, err := member.Get(ctx, key(0))
	harness.NoError(t, err)
	var report unstructured.Unstructured
	harness.NoError(t, report.UnmarshalJSON(first.Kvs[0].Value))
	const mostOperations = 128 // of one transaction
	var puts []clientv3.Op
	for i := 1; i < count; i++ {
		report.SetNamespace(fillNamespace(i))
		report.SetName(fillName(i))
		report.SetUID(uuid.NewUUID())
		report.Object["text"] = settings(3200)
		text, err := report.MarshalJSON()
		harness.NoError(t, err)
		if puts = append(puts, clientv3.OpPut(key(i), string(text))); len(puts) == mostOperations || i == count-1 {
			_, err := member.Txn(ctx).Then(puts...).Commit()
			harness.NoError(t, err)
			puts = nil
		}
	}
	// The API server and the controllers must have read them before anything is measured.
	harness.Eventually(t, 15*time.Minute, "the control plane is idle", func() error {
		used := processorSeconds(c)
		time.Sleep(3 * time.Second)
		if used = processorSeconds(c) - used; used > 1 {
			return fmt.Errorf("its programs have used %d s", used)
		}
		return nil
	})
}

func processorSeconds(c *harness.Cluster) (sum int) {
	for field := range strings.FieldsSeq(c.Exec("cp-1", "sh", "-c", "ps -o cputimes= -p $(pgrep -d, -f '^kube-(api|controller)')")) {
		seconds, err := strconv.Atoi(field)
		harness.NoError(c.T, err)
		sum += seconds
	}
	return sum
}

// settings returns text of about that size, which packs to about a third.
func settings(size int) string {
	var text strings.Builder
	for text.Len() < size {
		fmt.Fprintf(&text, "service.setting-%d.address = https://%x.example.com\n", text.Len(), rand.Uint64())
	}
	return text.String()
}
