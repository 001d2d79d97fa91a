//go:build torture || bench

package test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	podresource "k8s.io/component-helpers/resource"

	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/drill/traffic"
	"github.com/slipway/slipway/internal/lab"
	"github.com/slipway/slipway/test/stall"
)

var threePlanes = []string{"cp-1", "cp-2", "cp-3"}

// overloadPart is how long each of the two parts of an overload lasts.
const overloadPart = 30 * time.Second

// overload is what [cluster.overload] has done and seen.
type overload struct {
	busy, stalled, ended time.Time // when each part began, and when the second ended
	restarted            []string  // such as "etcd on cp-1"
}

// overload keeps the processors of three control planes busy, and then stalls the disks of their etcd members. It returns
// when a scheduler and a controller manager lead again. A drill's load must run: the busy pods use its namespace.
func (c *cluster) overload(client kubernetes.Interface) (o overload) {
	c.t.Helper()
	time.Sleep(5 * time.Second) // the load first records the cluster at rest
	before := c.serverPIDs()
	o.busy = time.Now()
	c.runBusyPods(client)

	o.stalled = time.Now()
	ctx, cancel := context.WithTimeout(c.t.Context(), overloadPart)
	defer cancel()
	var held atomic.Int64
	noError(c.t, each(threePlanes, func(m string) error {
		calls, err := stall.HoldSyncs(ctx, before["etcd on "+m])
		held.Add(int64(calls))
		return err
	}))
	o.ended = time.Now()
	if held.Load() == 0 {
		c.t.Fatal("no etcd member has called fsync, so nothing was stalled")
	}

	for _, name := range []string{"kube-scheduler", "kube-controller-manager"} {
		versions := map[string]bool{}
		eventually(c.t, 3*time.Minute, "a leading "+name, func() error {
			lease, err := client.CoordinationV1().Leases(metav1.NamespaceSystem).Get(c.t.Context(), name, metav1.GetOptions{})
			if err != nil {
				return err
			}
			// The first change may be a stalled write of the former leader.
			if versions[lease.ResourceVersion] = true; len(versions) < 3 {
				return errors.New("its Lease is not renewed")
			}
			return nil
		})
	}
	for name, pid := range c.serverPIDs() {
		if pid != before[name] {
			o.restarted = append(o.restarted, name)
		}
	}
	return o
}

// resumed returns the seconds from the end of the overload until a write that was sent afterwards succeeded, or 0 if
// none did.
func (o overload) resumed(r *report.Report) (seconds float64) {
	end := o.ended.Sub(r.Began).Seconds()
	for _, s := range r.Samples {
		answered := s.At + s.Seconds - end
		if s.Kind == report.Write && s.At >= end && s.Error == "" && (seconds == 0 || answered < seconds) {
			seconds = answered
		}
	}
	return seconds
}

// moves returns how often the holders of the endpoint's address have changed since the overload began.
func (o overload) moves(r *report.Report) (n int) {
	for _, change := range r.Changes {
		if change.What == report.VIPHolder && change.At > o.busy.Sub(r.Began).Seconds() {
			n++
		}
	}
	return n
}

// runBusyPods runs a pod on each control plane that keeps all processors busy, and waits for their end. Each requests
// nearly all free CPU, which gives it a high weight.
func (c *cluster) runBusyPods(client kubernetes.Interface) {
	c.t.Helper()
	script := fmt.Sprintf("for ((i = 0; i < %d; i++)); do while ((SECONDS < %.0f)); do :; done & done; wait",
		2*runtime.NumCPU(), overloadPart.Seconds())
	image := c.imageRef("loadbalancer") // it has bash
	pods := client.CoreV1().Pods(traffic.Namespace)
	for _, m := range threePlanes {
		_, err := pods.Create(c.t.Context(), &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "busy-" + m},
			Spec: corev1.PodSpec{
				NodeName: m, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
				RestartPolicy: corev1.RestartPolicyNever, AutomountServiceAccountToken: new(false),
				Containers: []corev1.Container{{
					Name: "busy", Image: image, ImagePullPolicy: corev1.PullNever, Command: []string{"bash", "-c", script},
					Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceCPU: c.freeCPU(client, m)}},
				}},
			},
		}, metav1.CreateOptions{})
		noError(c.t, err)
	}
	time.Sleep(overloadPart) // polls would add to the load
	for _, m := range threePlanes {
		eventually(c.t, 2*time.Minute, "the end of the busy pod on "+m, func() error {
			pod, err := pods.Get(c.t.Context(), "busy-"+m, metav1.GetOptions{})
			if err == nil && pod.Status.Phase != corev1.PodSucceeded {
				return fmt.Errorf("its status is %+v", pod.Status)
			}
			return err
		})
	}
}

// freeCPU returns the allocatable CPU of a node that no pod has requested, less a margin for a pod that comes now.
func (c *cluster) freeCPU(client kubernetes.Interface, name string) resource.Quantity {
	node, err := client.CoreV1().Nodes().Get(c.t.Context(), name, metav1.GetOptions{})
	noError(c.t, err)
	pods, err := client.CoreV1().Pods("").List(c.t.Context(), metav1.ListOptions{
		FieldSelector: "status.phase!=Succeeded,status.phase!=Failed,spec.nodeName=" + name,
	})
	noError(c.t, err)
	const margin = 100 // millicores
	free := node.Status.Allocatable.Cpu().MilliValue() - margin
	for _, p := range pods.Items {
		requests := podresource.PodRequests(&p, podresource.PodResourcesOptions{})
		free -= requests.Cpu().MilliValue()
	}
	return *resource.NewMilliQuantity(max(free, 0), resource.DecimalSI)
}

// initPIDs returns the PID on this host of each machine's init.
func (c *cluster) initPIDs() map[string]int {
	l, err := lab.Open(c.labDir())
	noError(c.t, err)
	machines, err := l.List()
	noError(c.t, err)
	pids := map[string]int{}
	for _, m := range machines {
		pids[m.Name] = m.PID
	}
	return pids
}

// serverPIDs returns the PIDs on this host of the etcd members and API servers, by names such as "etcd on cp-1".
func (c *cluster) serverPIDs() map[string]int {
	inits, pids := c.initPIDs(), map[string]int{}
	for _, m := range threePlanes {
		for _, program := range []string{"etcd", "kube-apiserver"} {
			out, err := exec.Command("pgrep", "--ns", strconv.Itoa(inits[m]), "--nslist", "net", "-x", program).Output()
			noError(c.t, err)
			pids[program+" on "+m], err = strconv.Atoi(strings.TrimSpace(string(out)))
			noError(c.t, err)
		}
	}
	return pids
}
