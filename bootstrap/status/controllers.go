package status

import (
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// idleControllers warns if no scheduler, controller manager or volume provisioner works. That can happen while all
// pods are Ready. These are only warnings, because a Lease also expires in each normal change of leader.
func idleControllers(c *config.Cluster, o *kube.Overview, now time.Time) (problems []check.Problem) {
	warn := func(name, evidence string) {
		problems = append(problems, check.Problem{
			Topic: check.TopicControllers, What: "no " + name + " is at work", Evidence: []string{evidence},
			Remedy: askDoctor, Warning: true,
		})
	}
	for _, l := range o.Leases.Items {
		isLeader := l.Namespace == metav1.NamespaceSystem && (l.Name == layout.Scheduler || l.Name == layout.ControllerManager)
		if !isLeader || l.Spec.RenewTime == nil {
			continue
		}
		duration := time.Duration(ptr.Deref(l.Spec.LeaseDurationSeconds, 0)) * time.Second
		if age := now.Sub(l.Spec.RenewTime.Time); age > max(duration, check.GracePeriod) {
			warn(l.Name, fmt.Sprintf("its Lease was last renewed %s ago", age.Round(time.Second)))
		}
	}
	provisions := func(d appsv1.Deployment) bool {
		return d.Namespace == components.VolumesNamespace && ptr.Deref(d.Spec.Replicas, 1) > 0
	}
	if !c.Volumes.Disabled && !slices.ContainsFunc(o.Deployments.Items, provisions) {
		warn("volume provisioner", "its Deployment in "+components.VolumesNamespace+" is missing, or is scaled to zero")
	}
	return problems
}
