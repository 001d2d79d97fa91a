package undelete

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// excluded reports whether o is never recreated, because the cluster generates it or because it must stay deleted.
func excluded(s *Set, o *Object) bool {
	if o.GetDeletionTimestamp() != nil {
		return true
	}
	controller := metav1.GetControllerOf(o)
	switch o.kind() {
	case "Node", "CSINode.storage.k8s.io", "VolumeAttachment.storage.k8s.io", "CSIStorageCapacity.storage.k8s.io", "ResourceSlice.resource.k8s.io",
		"Lease.coordination.k8s.io", "ControllerRevision.apps", "CertificateSigningRequest.certificates.k8s.io", "IPAddress.networking.k8s.io":
		return true
	case "ReplicaSet.apps", "ResourceClaim.resource.k8s.io":
		return controller != nil
	case "Pod":
		return controller != nil || slices.Contains([]string{"Succeeded", "Failed"}, o.text("status", "phase"))
	case "Job.batch": // one that has finished would run again
		return controller != nil || slices.ContainsFunc(o.tables("status", "conditions"), func(c map[string]any) bool {
			return c["status"] == "True" && c["type"] != "Suspended"
		})
	case "EndpointSlice.discovery.k8s.io":
		return strings.HasSuffix(o.GetLabels()[discoveryv1.LabelManagedBy], "-controller.k8s.io") ||
			o.GetName() == "kubernetes"
	case "Endpoints":
		service := s.byKey[key{"Service", o.GetNamespace(), o.GetName()}]
		return service == nil || len(service.table("spec", "selector")) > 0 || o.GetName() == "kubernetes"
	case "APIService.apiregistration.k8s.io":
		return o.get("spec", "service") == nil
	case "ConfigMap":
		return o.GetName() == "kube-root-ca.crt"
	case "Secret":
		return o.text("type") == string(corev1.SecretTypeBootstrapToken)
	}
	return controller != nil && controller.Kind == "Pod"
}

// declared returns a copy of o without the fields that the cluster assigns.
func declared(o *Object) *Object {
	o = o.copy()
	notes := o.table("metadata", "annotations")
	drop(o.Object, "status")
	drop(o.table("metadata"), "uid", "resourceVersion", "generation", "creationTimestamp", "managedFields",
		"ownerReferences", "finalizers")
	drop(notes, unfinished, "deployment.kubernetes.io/revision",
		appsv1.DeprecatedTemplateGeneration, "pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller")
	switch o.kind() {
	case volumeKind:
		drop(o.table("spec", "claimRef"), "uid", "resourceVersion") // with the old UID it counts as released, and may be wiped
	case "Pod":
		drop(o.table("spec"), "ephemeralContainers", "priority", "preemptionPolicy")
	case "Job.batch":
		if o.get("spec", "manualSelector") != true {
			drop(o.table("spec"), "selector")
			drop(o.table("metadata", "labels"), "controller-uid", batchv1.ControllerUidLabel)
			drop(o.table("spec", "template", "metadata", "labels"), "controller-uid", batchv1.ControllerUidLabel)
		}
	case "Secret":
		if isToken(o) {
			drop(o.Object, "data")
			drop(notes, corev1.ServiceAccountUIDKey)
		}
	}
	if len(notes) == 0 {
		drop(o.table("metadata"), "annotations")
	}
	return o
}

func isToken(o *Object) bool {
	return o.kind() == "Secret" && o.text("type") == string(corev1.SecretTypeServiceAccountToken)
}

// isBlankAccount reports whether o is a namespace's unmodified default ServiceAccount.
func isBlankAccount(o *Object) bool {
	if o.kind() != "ServiceAccount" || o.GetName() != "default" {
		return false
	}
	d := declared(o)
	return len(d.Object) == 3 && len(d.table("metadata")) == 2 // apiVersion, kind, and a name and namespace
}

func same(a, b *Object) bool { return equality.Semantic.DeepEqual(a.Object, b.Object) }
