package podnetwork

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// settings are the network's settings as the objects in a plan have them. The fields of an unchanged object are empty.
type settings struct {
	proxy, backend, mtu string
	proxyConfig         string // kube-proxy's configuration apart from its mode
	policies            bool
}

// read notes what o changes of the network.
func (c *Change) read(o plan.Object) error {
	if o.Action != node.Update {
		return nil
	}
	switch o.ID {
	case "ConfigMap kube-system/" + kubeProxy:
		return errors.Join(c.from.readProxy(o.Before), c.to.readProxy(o.After))
	case "ConfigMap kube-system/" + flannel:
		return errors.Join(c.from.readBackend(o.Before), c.to.readBackend(o.After))
	case "DaemonSet kube-system/" + flannel, "DaemonSet kube-system/" + kubeProxy:
		var before, after appsv1.DaemonSet
		if err := errors.Join(yaml.Unmarshal([]byte(o.Before), &before),
			yaml.Unmarshal([]byte(o.After), &after)); err != nil {
			return err
		}
		if excused, held := before.Annotations[heldAnnotation]; held {
			c.unfinished, c.excused = true, strings.Split(excused, "\n")
		}
		if before.Name == flannel {
			c.from.readFlags(&before)
			c.to.readFlags(&after)
		}
	}
	return nil
}

func (s *settings) readProxy(object string) error {
	var config map[string]any
	ok, err := readFile(object, "config.conf", &config)
	if s.proxy = unknown; ok {
		mode, _ := config["mode"].(string)
		delete(config, "mode")
		s.proxy, s.proxyConfig = cmp.Or(mode, "iptables"), fmt.Sprint(config) // iptables is upstream's default
	}
	return err
}

func (s *settings) readBackend(object string) error {
	var config struct{ Backend struct{ Type string } }
	ok, err := readFile(object, "net-conf.json", &config)
	if s.backend = unknown; ok {
		s.backend = config.Backend.Type
	}
	return err
}

// unknown stands for a setting in a file that somebody has broken. That must not keep apply from repairing it.
const unknown = "an unknown one"

// readFile decodes a file of a ConfigMap, and reports whether it could.
func readFile(object, name string, into any) (bool, error) {
	var m corev1.ConfigMap
	if err := yaml.Unmarshal([]byte(object), &m); err != nil {
		return false, err
	}
	return m.Data[name] != "" && yaml.Unmarshal([]byte(m.Data[name]), into) == nil, nil
}

func (s *settings) readFlags(d *appsv1.DaemonSet) {
	s.mtu = "the detected one"
	for _, container := range d.Spec.Template.Spec.Containers {
		for _, flag := range container.Command {
			s.policies = s.policies || flag == components.PolicyFlag
			if mtu, ok := strings.CutPrefix(flag, "--mtu="); ok {
				s.mtu = mtu
			}
		}
	}
}
