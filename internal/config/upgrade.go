package config

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/zclconf/go-cty/cty"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Upgrade is the upgrade block: the limits and timeouts for changing the nodes of a running cluster.
type Upgrade struct {
	MaxUnavailable string         // workers that may be down at once: a number, or a share such as "25%"
	DrainTimeout   time.Duration  // for draining one worker
	GateTimeout    time.Duration  // for a changed node to become healthy, before it is rolled back
	DeleteBarePods bool           // a drain may delete pods that have no controller
	Checks         []Check        // the user's checks between batches; none in a stored declaration
	Groups         []UpgradeGroup // the blocks with a label, in the file's order
}

// DefaultMaxUnavailable is the default of [Upgrade.MaxUnavailable].
const DefaultMaxUnavailable = "10%"

// defaultUpgrade returns the defaults of the upgrade block.
func defaultUpgrade() Upgrade {
	return Upgrade{MaxUnavailable: DefaultMaxUnavailable, DrainTimeout: 5 * time.Minute, GateTimeout: 3 * time.Minute}
}

// shareOf returns how many of that many workers a value of max_unavailable stands for. A percentage is rounded down, and
// the result is at least 1.
func shareOf(share string, workers int) int {
	number, isPercent := strings.CutSuffix(share, "%")
	n, _ := strconv.Atoi(number) // readShare has checked it
	if isPercent {
		n = workers * n / 100
	}
	return max(1, n)
}

const maxUpgradeTimeout = 24 * time.Hour

func readUpgrade(s hclfile.Section) Upgrade {
	u := defaultUpgrade()
	u.MaxUnavailable = cmp.Or(readShare(s), u.MaxUnavailable)
	if t, ok := s.Duration("drain_timeout", time.Second, maxUpgradeTimeout); ok {
		u.DrainTimeout = t
	}
	u.DeleteBarePods, _ = s.Bool("delete_bare_pods")
	if t, ok := s.Duration("gate_timeout", 30*time.Second, maxUpgradeTimeout); ok {
		u.GateTimeout = t
	}
	u.Checks = readChecks(s)
	return u
}

// readShare returns the value of max_unavailable, or "" if it is not set.
func readShare(s hclfile.Section) string {
	text, ok := s.Text("max_unavailable")
	if ok && !validShare(text) {
		s.Errorf(s.At("max_unavailable"), "Bad max_unavailable", "%q is neither a number of workers, 1 or more, nor a share of them from 1%% to 100%%, such as \"25%%\".", text)
	}
	return text
}

func validShare(text string) bool {
	number, percent := strings.CutSuffix(text, "%")
	n, err := strconv.Atoi(number)
	return err == nil && n >= 1 && (!percent || n <= 100)
}

func (w writer) upgrade(u Upgrade) {
	w.settings("upgrade", func(b writer) {
		b.text("max_unavailable", u.MaxUnavailable)
		b.duration("drain_timeout", u.DrainTimeout)
		b.duration("gate_timeout", u.GateTimeout)
		b.boolean("delete_bare_pods", u.DeleteBarePods)
	})
	for _, g := range u.Groups {
		w.group("upgrade", g.NodeGroup, func(b writer) {
			b.text("kubernetes", g.Kubernetes)
			b.text("max_unavailable", g.MaxUnavailable)
		})
	}
}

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
		Attrs: []hclfile.Attribute{required("run", cty.String), optional("timeout", cty.String)},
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
