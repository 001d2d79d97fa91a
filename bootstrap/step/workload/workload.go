// Package workload protects the user's workloads while nodes go down one batch after the other. [Batches] forms the
// batches, [Outages] says beforehand which workloads will suffer, and a [Gate] holds the next batch back until the
// workloads have recovered and the user's checks pass.
package workload

import (
	"context"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/kubectl/pkg/util/podutils"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// workload names a controller of long-running pods. It may be of any kind, also a custom resource.
type workload struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Namespace  string `json:"namespace"`
	Name       string `json:"name"`
}

func (w workload) String() string { return sanitize.Line(w.Kind + " " + w.Namespace + "/" + w.Name) }

func (w workload) groupVersionKind() schema.GroupVersionKind {
	return schema.FromAPIVersionAndKind(w.APIVersion, w.Kind)
}

// is reports whether w is of that kind in Kubernetes' own group apps. Some operators use the same names.
func (w workload) is(kind string) bool {
	return w.groupVersionKind() == appsv1.SchemeGroupVersion.WithKind(kind)
}

// ownerOf returns the workload of p. A Deployment stands for its ReplicaSets, which change when it is rolled. ok is
// false for a pod without a valid controller, a static pod, and a pod that is meant to end, such as that of a Job.
//
// It is also false for the Deployments of Slipway's add-ons. They may lack their image until a rollback has applied the
// cluster's objects, which comes after the workers. The end of every run waits for them.
func ownerOf(p *corev1.Pod) (w workload, ok bool) {
	owner := metav1.GetControllerOf(p)
	_, static := p.Annotations[corev1.MirrorPodAnnotationKey]
	if owner == nil || static || p.Spec.RestartPolicy != corev1.RestartPolicyAlways {
		return w, false
	}
	w = workload{APIVersion: owner.APIVersion, Kind: owner.Kind, Namespace: p.Namespace, Name: owner.Name}
	if hash := p.Labels[appsv1.DefaultDeploymentUniqueLabelKey]; hash != "" && w.is("ReplicaSet") {
		if name, found := strings.CutSuffix(w.Name, "-"+hash); found {
			w.Kind, w.Name = "Deployment", name
		}
	}
	return w, w.isValid() && (!isAddon(p) || w.is("DaemonSet"))
}

// isValid reports whether an object can have the name and kind of w. A tenant may write any owner into a pod. The
// client would refuse to read it or ask for another path, or it would not fit into the record.
func (w workload) isValid() bool {
	isName := func(text string) bool { return len(validation.IsDNS1123Subdomain(text)) == 0 }
	return isName(w.Name) && isName(strings.Replace(w.APIVersion, "/", ".", 1)) &&
		len(w.APIVersion)+len(w.Kind) <= validation.DNS1123SubdomainMaxLength
}

// isAddon reports whether p belongs to one of Slipway's add-ons, such as CoreDNS.
func isAddon(p *corev1.Pod) bool {
	namespaces := []string{metav1.NamespaceSystem, components.MetalLBNamespace, components.VolumesNamespace}
	isOwn := func(c corev1.Container) bool { return strings.HasPrefix(c.Image, node.OwnRegistry+"/") }
	return p.Labels["k8s-app"] != "" && slices.Contains(namespaces, p.Namespace) &&
		slices.ContainsFunc(p.Spec.Containers, isOwn)
}

// isReady reports whether p is Ready and not being deleted.
func isReady(p *corev1.Pod) bool { return p.DeletionTimestamp == nil && podutils.IsPodReady(p) }

// podsPerPage keeps an answer of the API at a few megabytes.
const podsPerPage = 500

// eachPod calls visit for the pods of a namespace that options select. It reads them page by page.
func eachPod(
	ctx context.Context, client *kube.Client, namespace string, options metav1.ListOptions, visit func(*corev1.Pod),
) error {
	options.Limit = podsPerPage
	for {
		page, err := client.Typed.CoreV1().Pods(namespace).List(ctx, options)
		if err != nil {
			return err
		}
		for i := range page.Items {
			visit(&page.Items[i])
		}
		if options.Continue = page.Continue; options.Continue == "" {
			return nil
		}
	}
}
