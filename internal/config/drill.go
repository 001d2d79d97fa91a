package config

import (
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Drill is the drill block: the drills that may run against the cluster without --accept drill.
type Drill struct {
	Allow []string // names of drills, such as "upgrade" or "partition"
}

// drills are those that a file can allow.
func drills() []string {
	return []string{
		"upgrade", "watch", "leader-loss", "partition", "disk-full", "quorum-loss", "restore", "power-loss",
	}
}

func readDrill(s hclfile.Section) (d Drill) {
	items, _ := s.List("allow")
	for _, it := range items {
		if !slices.Contains(drills(), it.Value) {
			s.Errorf(it.At, "Unknown drill", "There is no drill %q: allow takes %s.%s", it.Value, hclfile.AnyOf(drills()), hclfile.Suggest(it.Value, drills()))
			continue
		}
		d.Allow = append(d.Allow, it.Value)
	}
	return d
}

// CheckDrillAllowed returns nil if the drill may run: the drill block allows it, or named, the value of --accept drill, is the cluster's
// name. Otherwise it returns an error that says how to allow the drill.
func (c *Cluster) CheckDrillAllowed(drill, named string) error {
	if slices.Contains(c.Drill.Allow, drill) || named == c.Name {
		return nil
	}
	does := "breaks"
	if drill == "upgrade" || drill == "watch" {
		does = "puts load on"
	}
	o := Objection{At: c.Places.Cluster, Summary: "Drill not agreed to",
		Detail: fmt.Sprintf("This drill %s %q, and nobody should do so by mistake. If the cluster is there for it, write `drill { allow = [%q] }` into the file; to agree this once, name it: `--accept drill=%s`.", does, c.Name, drill, c.Name)}
	if named != "" {
		o.Detail = fmt.Sprintf("`--accept drill` names %q, and the file's cluster is %q.", named, c.Name)
	}
	return c.Refuse(o)
}

func (w writer) drill(d Drill) {
	w.settings("drill", func(b writer) { b.texts("allow", d.Allow) })
}
