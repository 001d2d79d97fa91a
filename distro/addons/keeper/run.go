package keeper

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/retry"
	"k8s.io/klog/v2"
	"sigs.k8s.io/yaml"
)

// syncInterval is how often the keeper looks at its caches if no volume and no pod changes.
const syncInterval = 5 * time.Second

// Run keeps deleted volumes until ctx ends. dir holds the files of the provisioner's ConfigMap. The environment names
// the provisioner's pod.
func Run(ctx context.Context, dir string) error {
	k := &keeper{paused: map[place]time.Time{}, self: metav1.ObjectMeta{
		Namespace: os.Getenv("POD_NAMESPACE"), Name: os.Getenv("POD_NAME"), UID: types.UID(os.Getenv("POD_UID")),
	}}
	if err := errors.Join(read(dir, "keeper.json", &k.Config), read(dir, "helperPod.yaml", &k.helper)); err != nil {
		return err
	}
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	config.QPS, config.Burst = 20, 50
	if k.client, err = kubernetes.NewForConfig(config); err != nil {
		return err
	}
	return k.run(ctx)
}

func read(dir, name string, into any) error {
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	return yaml.Unmarshal(text, into)
}

func (k *keeper) run(ctx context.Context) error {
	factory := informers.NewSharedInformerFactoryWithOptions(k.client, 0, informers.WithNamespace(k.self.Namespace))
	core := factory.Core().V1()
	volumes, nodes, pods := core.PersistentVolumes().Informer(), core.Nodes().Informer(), core.Pods().Informer()

	changed := make(chan struct{}, 1)
	wake := func(any) {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	onChange := cache.ResourceEventHandlerFuncs{AddFunc: wake, UpdateFunc: func(_, o any) { wake(o) }, DeleteFunc: wake}
	_, volumesErr := volumes.AddEventHandler(onChange)
	_, podsErr := pods.AddEventHandler(onChange)
	_, removalsErr := volumes.AddEventHandler(cache.ResourceEventHandlerFuncs{DeleteFunc: func(o any) {
		gone, sawIt := o.(*corev1.PersistentVolume) // or else its last state is unknown, as after a restore
		if !sawIt {
			return
		}
		_, nodeExists, _ := nodes.GetStore().GetByKey(nodeOf(gone))
		err := retry.OnError(retry.DefaultBackoff, func(error) bool { return true }, func() error { return k.putBack(ctx, gone, nodeExists) })
		if err != nil {
			klog.ErrorS(err, "A deleted volume is not kept")
		}
	}})
	if err := errors.Join(volumesErr, podsErr, removalsErr); err != nil {
		return err
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())

	for ctx.Err() == nil {
		is := view{nodes: byName[*corev1.Node](nodes), pods: byName[*corev1.Pod](pods), now: time.Now()}
		for _, v := range volumes.GetStore().List() {
			is.volumes = append(is.volumes, v.(*corev1.PersistentVolume))
		}
		if err := k.sync(ctx, is); err != nil {
			klog.ErrorS(err, "The keeper of deleted volumes will try again")
		}
		time.Sleep(200 * time.Millisecond) // so that the caches have what was just written
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(syncInterval):
		}
	}
	return nil
}

func byName[T metav1.Object](informer cache.SharedInformer) map[string]T {
	all := map[string]T{}
	for _, o := range informer.GetStore().List() {
		all[o.(T).GetName()] = o.(T)
	}
	return all
}
