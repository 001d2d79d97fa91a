package plan

import "slices"

// Chart is the change of one Helm release. It holds none of the release's values.
type Chart struct {
	Release  string   `json:"release"`            // "namespace/name"
	Action   string   `json:"action"`             // install, upgrade, rollback or uninstall
	From     string   `json:"from,omitempty"`     // the chart that the release has: "traefik-39.0.0"
	To       string   `json:"to,omitempty"`       // the chart that it gets
	Revision int      `json:"revision,omitempty"` // the last one before the change
	Status   string   `json:"status,omitempty"`   // of that revision
	Hooks    []string `json:"hooks,omitempty"`    // IDs of the hooks that run
	Objects  []Object `json:"objects,omitempty"`
	Risks    []string `json:"risks,omitempty"` // also in Plan.Risks
}

// same reports whether both are the same change. It ignores the objects, because templates may render differently each
// time. Plan.Spec covers the chart and the values.
func (c Chart) same(o Chart) bool {
	return c.Release == o.Release && c.Action == o.Action && c.Revision == o.Revision && slices.Equal(c.Risks, o.Risks)
}
