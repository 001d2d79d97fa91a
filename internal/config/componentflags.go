package config

import (
	"regexp"
	"strings"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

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
		known := false
		for _, name := range componentNames() {
			known = known || name == b.Label
		}
		if !known {
			d.Errorf(b.LabelRange, "Unknown component", "%q is no part of the control plane that takes flags.%s Those are %s; a kubelet's settings stand in the kubelet block.", b.Label, hclfile.Suggest(b.Label, componentNames()), hclfile.AnyOf(componentNames()))
			continue
		}
		if _, again := d.Flags[b.Label]; again {
			d.Errorf(b.LabelRange, "Second component block", "There is one for %s already. Merge the two.", b.Label)
			continue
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
