package config

import (
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// KubeProxy is the label of the component block that takes kube-proxy's configuration.
const KubeProxy = "kube-proxy"

// componentNames are the programs of the control plane that take flags from the file.
func componentNames() []string {
	return []string{"etcd", layout.APIServer, layout.ControllerManager, layout.Scheduler}
}

var flagName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`)

// readComponents reads the component blocks. It checks only the syntax of flags. Commands that change the cluster check
// whether a flag is allowed, so that status and destroy still work with an outdated file.
func (d *draft) readComponents(top hclfile.Section) {
	if top.Block == nil {
		return
	}
	for _, b := range top.Block.All("component") {
		s := top.Of(b)
		if b.Unlabelled() {
			continue
		}
		names := append(componentNames(), KubeProxy)
		if !slices.Contains(names, b.Label) {
			d.Errorf(b.LabelRange, "Unknown component", "There is no component %q.%s Expected %s. The kubelet and containerd have blocks of their own.", b.Label, hclfile.Suggest(b.Label, names), hclfile.AnyOf(names))
			continue
		}
		d.readFlagFiles(s, b.Label)
		if b.Label == KubeProxy {
			if s.Has("flags") {
				d.Errorf(s.NameAt("flags"), "Flags of kube-proxy", "kube-proxy ignores most flags, because it has a configuration file. Set the fields of KubeProxyConfiguration: config = { … }")
			}
			d.KubeProxy = readOverlay(NodeGroup{}, s)
			continue
		}
		if s.Has("config") {
			d.Errorf(s.NameAt("config"), "Configuration of a control plane's program", "Only kube-proxy takes config. %s takes flags.", b.Label)
		}
		flags, places := map[string]string{}, map[string]hcl.Range{}
		pairs, _ := s.Pairs("flags")
		for _, p := range pairs {
			name := strings.TrimPrefix(p.Key, "--")
			switch {
			case !flagName.MatchString(name):
				d.Errorf(p.At, "Bad flag", "%q is not the name of a flag: expected lower-case letters, digits and -, such as \"v\" or \"feature-gates\".", p.Key)
			case !hclfile.Printable(p.Value):
				d.Errorf(p.At, "Bad flag", "The value of --%s is of several lines, or holds a character that cannot be seen.", name)
			default:
				flags[name], places[name] = p.Value, p.At
			}
		}
		if d.Flags == nil {
			d.Flags, d.Places.Flags = map[string]map[string]string{}, map[string]map[string]hcl.Range{}
		}
		d.Flags[b.Label], d.Places.Flags[b.Label] = flags, places
	}
}
