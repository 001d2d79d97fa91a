package components

import (
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"
)

// caAnnotations tells Prometheus about the CAs, because no metric does. The pods of control-plane-metrics carry them,
// and docs/monitoring turns them into labels.
func (in *Input) caAnnotations() map[string]string {
	if in.Certs == nil { // see [Input.ManagedObjectFilter]
		return nil
	}
	end, warning := in.Certs.CAsEnd(), in.Certs.CAWarningTime()
	annotations := map[string]string{
		"slipway.dev/ca-expires": end.UTC().Format(time.DateOnly),
		// PromQL cannot compare a label with a time, but it can list the numbers of days since 1970.
		"slipway.dev/ca-warning-day": strconv.FormatInt(warning.Unix()/(24*60*60), 10),
	}
	if phase := in.Certs.Rotation().Phase; phase != "" {
		annotations["slipway.dev/rotation"] = string(phase)
	}
	return annotations
}

// DescribesCAs reports whether o is one of Slipway's objects that change when a CA is extended.
func DescribesCAs(o *unstructured.Unstructured) bool {
	return o.GetKind() == "DaemonSet" && o.GetName() == metricsName ||
		o.GetKind() == "ConfigMap" && o.GetNamespace() == metav1.NamespacePublic && o.GetName() == bootstrapapi.ConfigMapClusterInfo
}
