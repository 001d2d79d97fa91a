package record

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Causes returns why applying in changes the cluster: how the settings, the bundle and Slipway differ from the last apply.
// It returns none without a record.
func (l *Log) Causes(in Inputs) (causes []plan.Cause) {
	if !l.HasState() {
		return nil
	}
	lines, objects := l.via.Cluster.Locator(), 0
	for _, key := range l.edits(in) {
		if strings.HasPrefix(key, objectPrefix) {
			objects++
		} else {
			causes = append(causes, l.causeOf(key, in, lines))
		}
	}
	if objects > 0 {
		causes = append(causes, plan.Cause{What: "changes in your manifests or charts"})
	}
	return append(causes, l.otherCauses(len(causes) > 0)...)
}

// edits returns the keys of the changed settings, without those that only come and go with others.
func (l *Log) edits(in Inputs) []string {
	return slices.DeleteFunc(in.changed(l.last), func(key string) bool {
		isEmpty := func(value string) bool {
			return value == "" || value == hashSetting(l.via.Certs, key, []byte("[]")) || value == hashSetting(l.via.Certs, key, []byte("map[]"))
		}
		isMark := key == "host.installed" || strings.HasPrefix(key, "component ") && strings.Contains(key, ".files[") // other keys have the contents
		return isMark || isEmpty(in.values[key]) && isEmpty(l.last.Settings[key].Value)
	})
}

func (l *Log) causeOf(key string, in Inputs, lines config.Locator) plan.Cause {
	if in.values[key] == "" {
		return plan.Cause{What: key, Action: node.Delete}
	}
	c := plan.Cause{What: key, Action: node.Update, Value: in.texts[key], Place: lines.Place(key)}
	if l.last.Settings[key].Value == "" {
		c.Action = node.Create
	}
	if _, name, isOfHost := strings.Cut(key, " of host"); isOfHost {
		c.Place = lines.Place("host" + name)
	}
	var flag, program string
	if _, err := fmt.Sscanf(key, "the file for --%s of %s", &flag, &program); err == nil {
		c.Place = lines.Place(fmt.Sprintf("component %s.files[%s]", program, flag))
	}
	isElement := strings.HasSuffix(key, `"]`) && c.Value == "true" // the settings of a list are its elements
	if isElement || strings.HasPrefix(c.Value, "{") {
		c.Value = ""
	}
	return c
}

// otherCauses returns those that are not in the operator's files. isExplained says that those differ.
func (l *Log) otherCauses(isExplained bool) (causes []plan.Cause) {
	say := func(format string, args ...any) {
		causes = append(causes, plan.Cause{What: fmt.Sprintf(format, args...)})
	}
	if l.Unfinished() {
		say("the unfinished apply with serial %d", l.last.Serial)
	}
	for _, e := range slices.Backward(l.last.entries()) {
		if len(e.Bundles) == 0 {
			continue
		}
		bundle := l.via.Bundle.Manifest()
		if installed := cmp.Or(e.Bundles[bundle.Arch], bundle.Digest); installed != bundle.Digest && e.Kubernetes == bundle.Kubernetes {
			say("another bundle than that of the last apply")
		}
		if own := release.CurrentBuild().Version; e.Slipway != own {
			say("slipway %s; the last apply used %s", own, e.Slipway)
		}
		break
	}
	if !isExplained && len(causes) == 0 {
		say("no edit of your files: the cluster has drifted, or something is due, such as a renewal")
	}
	return causes
}
