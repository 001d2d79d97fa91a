package config

import (
	"strings"
	"time"

	"github.com/zclconf/go-cty/cty"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Check is a check block: a command of the user's that must succeed before and after each batch of a rollout. It runs
// on the operator's computer, so only the operator's file may have one.
type Check struct {
	Name    string
	Run     string        // a command line for sh
	Dir     string        // the working directory: that of the cluster file
	Timeout time.Duration // for all attempts together; 0 for that of the command
}

func checkType() *hclfile.BlockType {
	return &hclfile.BlockType{
		Name: "check", Label: `its name, such as "ceph"`, OperatorOnly: true, OncePerLabel: true,
		Attrs: []hclfile.Attribute{multiline(required("run", cty.String)), optional("timeout", cty.String)},
	}
}

func readChecks(upgrade hclfile.Section) (checks []Check) {
	if upgrade.Block == nil {
		return nil
	}
	for _, b := range upgrade.Block.All("check") {
		s, c := upgrade.Of(b), Check{Name: b.Label, Dir: upgrade.Dir()}
		if !b.Unlabelled() && len(validation.IsDNS1123Label(c.Name)) > 0 {
			s.Errorf(b.LabelRange, "Bad name",
				"%q is no name for a check: expected at most 63 lower-case letters, digits and -.", c.Name)
		}
		var ok bool
		if c.Run, ok = s.Text("run"); ok && strings.TrimSpace(c.Run) == "" {
			s.Errorf(s.At("run"), "Empty check", "Expected a command that exits with 0 if the next nodes may go down.")
		}
		c.Timeout, _ = s.Duration("timeout", time.Second, maxUpgradeTimeout)
		checks = append(checks, c)
	}
	return checks
}
