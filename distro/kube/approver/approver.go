// Package approver decides about the certificates that kubelets ask for when machines join by themselves: the first
// client certificate, which a bootstrap token pays for, and serving certificates. The controller manager signs what is
// approved, and renews client certificates without being asked. One approver runs on every control plane.
// It also publishes the [nodesummary], because it watches the Nodes anyway.
package approver

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/nodesummary"
)

// Main is the program; it returns its exit status.
func Main() int {
	flags := flag.NewFlagSet("kubelet-approver", flag.ExitOnError)
	klog.InitFlags(flags)
	kubeconfig := flags.String("kubeconfig", "", "`FILE` to reach the API server with; the pod's service account unless given")
	if err := flags.Parse(os.Args[1:]); err != nil {
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	config, err := clientcmd.BuildConfigFromFlags("", *kubeconfig)
	if err == nil {
		err = run(ctx, config)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "kubelet-approver:", err)
		return 1
	}
	return 0
}

// approver decides about requests. Several may run at once: the API server accepts only the first decision.
type approver struct {
	client   kubernetes.Interface
	requests cache.Indexer
	nodes    corelisters.NodeLister
}

func run(ctx context.Context, config *rest.Config) error {
	config.QPS, config.Burst = 15, 30 // a node that joins takes about thirty requests
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	watched := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithTransform(withoutManagedFields))
	requests := watched.Certificates().V1().CertificateSigningRequests().Informer()
	a := &approver{client: client, requests: requests.GetIndexer(), nodes: watched.Core().V1().Nodes().Lister()}
	// A kubelet asks before its Node has an address: such a request is looked at again for a while.
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.NewTypedItemExponentialFailureRateLimiter[string](time.Second, time.Minute))
	defer queue.ShutDown()
	_, err = requests.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { queue.Add(o.(*certificatesv1.CertificateSigningRequest).Name) },
		UpdateFunc: func(_, o any) { queue.Add(o.(*certificatesv1.CertificateSigningRequest).Name) },
	})
	if err != nil {
		return err
	}
	watched.Start(ctx.Done())
	watched.WaitForCacheSync(ctx.Done())
	go nodesummary.Publish(ctx, client.CoreV1().Namespaces(), func() ([]*corev1.Node, error) { return a.nodes.List(labels.Everything()) })
	if a.beginRecord(ctx) != nil {
		return nil // told to stop
	}
	go func() { <-ctx.Done(); queue.ShutDown() }()
	for {
		name, ended := queue.Get()
		if ended {
			return nil
		}
		if err := a.look(ctx, name); err != nil {
			klog.ErrorS(err, "request not decided yet", "request", name)
			queue.AddRateLimited(name)
		} else {
			queue.Forget(name)
		}
		queue.Done(name)
	}
}

// withoutManagedFields saves memory: they are larger than the rest of a Node.
func withoutManagedFields(o any) (any, error) {
	if object, err := meta.Accessor(o); err == nil {
		object.SetManagedFields(nil)
	}
	return o, nil
}

// look decides about one request if nobody has yet, and records its certificate once it is signed. An error means: look again later.
func (a *approver) look(ctx context.Context, name string) error {
	object, there, err := a.requests.GetByKey(name)
	if err != nil || !there {
		return err
	}
	csr := object.(*certificatesv1.CertificateSigningRequest)
	if len(csr.Status.Certificate) > 0 {
		return a.recordSigned(ctx, csr)
	}
	if len(csr.Status.Conditions) > 0 {
		return nil
	}
	verdict, err := a.judge(ctx, csr)
	if err != nil || verdict == nil {
		return err
	}
	decided := csr.DeepCopy()
	decided.Status.Conditions = append(decided.Status.Conditions, certificatesv1.CertificateSigningRequestCondition{
		Type: verdict.kind, Status: corev1.ConditionTrue, Reason: "SlipwayApprover", Message: verdict.why,
	})
	_, err = a.client.CertificatesV1().CertificateSigningRequests().UpdateApproval(ctx, name, decided, metav1.UpdateOptions{})
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil // decided by another, or gone
	}
	if err == nil {
		klog.InfoS("decided", "request", name, "by", csr.Spec.Username, "decision", verdict.kind, "why", verdict.why)
	}
	return err
}
