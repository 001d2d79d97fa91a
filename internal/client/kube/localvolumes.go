package kube

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
)

// LocalVolumePod is a pod that can run on only one node, because the volume of its claim is there.
type LocalVolumePod struct{ Namespace, Name, Claim, Node string }

// LocalVolumePods reads the volumes, and returns those of pods that are tied to a node and have not ended, once for each claim.
func (c *Client) LocalVolumePods(ctx context.Context, pods []corev1.Pod) (tied []LocalVolumePod, err error) {
	volumes, err := c.Typed.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list volumes: %w", err)
	}
	nodes := map[[2]string]string{} // by namespace and claim
	for _, v := range volumes.Items {
		if claim := v.Spec.ClaimRef; claim != nil && v.Status.Phase == corev1.VolumeBound {
			nodes[[2]string{claim.Namespace, claim.Name}] = onlyNode(v.Spec.NodeAffinity)
		}
	}
	for _, p := range pods {
		if p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
			continue
		}
		for _, v := range p.Spec.Volumes {
			if v.PersistentVolumeClaim == nil {
				continue
			}
			claim := v.PersistentVolumeClaim.ClaimName
			if node := nodes[[2]string{p.Namespace, claim}]; node != "" {
				tied = append(tied, LocalVolumePod{p.Namespace, p.Name, claim, node})
			}
		}
	}
	return tied, nil
}

// HasLocalVolume reports whether a volume of p ties it to its node. The credentials of that node's kubelet suffice.
func (c *Client) HasLocalVolume(ctx context.Context, p *corev1.Pod) (bool, error) {
	for _, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim == nil {
			continue
		}
		claims := c.Typed.CoreV1().PersistentVolumeClaims(p.Namespace)
		claim, err := claims.Get(ctx, v.PersistentVolumeClaim.ClaimName, metav1.GetOptions{})
		if err != nil {
			return false, err
		}
		volume, err := c.Typed.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
		if err != nil || onlyNode(volume.Spec.NodeAffinity) != "" {
			return err == nil, err
		}
	}
	return false, nil
}

// onlyNode is the one node that a names; "" if it allows others.
func onlyNode(a *corev1.VolumeNodeAffinity) string {
	if a == nil || a.Required == nil || len(a.Required.NodeSelectorTerms) != 1 {
		return ""
	}
	for _, e := range a.Required.NodeSelectorTerms[0].MatchExpressions {
		if e.Key == corev1.LabelHostname && e.Operator == corev1.NodeSelectorOpIn && len(e.Values) == 1 {
			return e.Values[0]
		}
	}
	return ""
}

// StrandedClaims returns the bound claims whose volumes can be used on leaving nodes only, as sorted
// "namespace/name" by node name.
func (c *Client) StrandedClaims(ctx context.Context, leaving []string) (map[string][]string, error) {
	volumes, err := c.Typed.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list volumes: %w", err)
	}
	list, err := c.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	nodes := list.Items
	for _, name := range leaving { // its Node may be deleted already
		if !slices.ContainsFunc(nodes, func(n corev1.Node) bool { return n.Name == name }) {
			meta := metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}
			nodes = append(nodes, corev1.Node{ObjectMeta: meta})
		}
	}
	stranded := map[string][]string{}
	for _, v := range volumes.Items {
		claim, affinity := v.Spec.ClaimRef, v.Spec.NodeAffinity
		if claim == nil || v.Status.Phase != corev1.VolumeBound || affinity == nil || affinity.Required == nil {
			continue
		}
		selector := nodeaffinity.NewLazyErrorNodeSelector(affinity.Required)
		var usable []string
		for _, n := range nodes {
			if matches, _ := selector.Match(&n); matches { // an invalid term matches no node, as in the scheduler
				usable = append(usable, n.Name)
			}
		}
		if slices.ContainsFunc(usable, func(name string) bool { return !slices.Contains(leaving, name) }) {
			continue
		}
		for _, name := range usable {
			stranded[name] = append(stranded[name], claim.Namespace+"/"+claim.Name)
		}
	}
	for _, claims := range stranded {
		slices.Sort(claims)
	}
	return stranded, nil
}
