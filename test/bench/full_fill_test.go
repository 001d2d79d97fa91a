//go:build bench

package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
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
func fill(t *testing.T, config *rest.Config, megabytes int) {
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
		create(megabytes*200, func(meta metav1.ObjectMeta) error {
			return post("/apis/example.com/v1/namespaces/"+meta.Namespace+"/reports", fmt.Sprintf(
				`{"apiVersion": "example.com/v1", "kind": "Report", "metadata": {"name": %q, "labels": {%q: ""}}, "text": %q}`,
				meta.Name, fillLabel, settings(3200)))
		})
		return
	}
	const size = 15_500
	create(megabytes*14_000/450, func(meta metav1.ObjectMeta) error {
		_, err := core.Secrets(meta.Namespace).Create(ctx,
			&corev1.Secret{ObjectMeta: meta, StringData: map[string]string{"values": settings(size)}}, metav1.CreateOptions{})
		return err
	})
	create(megabytes*11_000/450, func(meta metav1.ObjectMeta) error {
		_, err := core.ConfigMaps(meta.Namespace).Create(ctx,
			&corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"values": settings(size)}}, metav1.CreateOptions{})
		return err
	})
}

// settings returns text of about that size, which packs to about a third.
func settings(size int) string {
	var text strings.Builder
	for text.Len() < size {
		fmt.Fprintf(&text, "service.setting-%d.address = https://%x.example.com\n", text.Len(), rand.Uint64())
	}
	return text.String()
}
