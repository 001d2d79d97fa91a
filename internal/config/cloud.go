package config

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Cloud says which cloud-controller-manager the cluster runs.
type Cloud string

// The values of provider in the cloud block.
const (
	OwnCloud      Cloud = "slipway"  // Slipway runs its own cloud-controller-manager; the default
	ExternalCloud Cloud = "external" // the user runs a cloud-controller-manager
	NoCloud       Cloud = "none"     // enabled = false: the cluster has none
)

func (d *draft) readCloud(s hclfile.Section) {
	d.Cloud = Cloud(s.Choice("provider", string(OwnCloud), string(OwnCloud), string(ExternalCloud)))
	if isDisabled(s) {
		d.Cloud = NoCloud
	}
}

func (w writer) cloud(c Cloud) {
	if b := w.block("cloud"); c == NoCloud {
		b.disabled(true)
	} else {
		b.text("provider", string(cmp.Or(c, OwnCloud)))
	}
}

// CloudLabel maps an attribute of the node block, such as zone, to the well-known node label that it sets.
type CloudLabel struct {
	Attribute string // of the node block
	Key       string // the label's key
	OldKey    string // deprecated. Upstream's controller still sets it, and copies its value to Key.
}

// CloudLabels returns the well-known node labels for zone, region and instance type.
func CloudLabels() []CloudLabel {
	return []CloudLabel{
		{"zone", "topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone"},
		{"region", "topology.kubernetes.io/region", "failure-domain.beta.kubernetes.io/region"},
		{"instance_type", "node.kubernetes.io/instance-type", "beta.kubernetes.io/instance-type"},
	}
}

// readCloudLabels adds the attributes of [CloudLabels] to the node's labels.
func readCloudLabels(s hclfile.Section, n *Node) {
	for _, l := range CloudLabels() {
		value, ok := s.Text(l.Attribute)
		_, twice := n.Labels[l.Key]
		switch {
		case !ok:
		case n.Role == LoadBalancer && l.Key != corev1.LabelTopologyZone: // its zone says what fails with it
			s.Errorf(s.At(l.Attribute), "Labels on a load balancer", "A load-balancer node does not join the cluster, so it has no %s. Remove it.", l.Attribute)
		case value == "" || len(content.IsLabelValue(value)) > 0:
			s.Errorf(s.At(l.Attribute), "Bad label", "%q cannot be the value of a label. Expected at most 63 letters, digits, -, _ and ., such as rack-1.", value)
		case twice:
			s.Errorf(s.At(l.Attribute), "Label set twice", "%s sets the label %s, which is in labels, too. Remove one of them.", l.Attribute, l.Key)
		case n.Labels == nil:
			n.Labels = map[string]string{l.Key: value}
		default:
			n.Labels[l.Key] = value
		}
	}
}
