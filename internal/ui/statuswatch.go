package ui

import (
	"encoding/json"
	"time"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui/live"
)

// Watch returns a function that prints the cluster's status and diagnosis at each call. On a terminal, each call
// replaces the previous output. Otherwise it appends text, or one JSON document.
func (o *Output) Watch() func(*status.Status, *status.Diagnosis) error {
	board, s := live.NewBoard(o.out), statusText{o.out}
	return func(st *status.Status, d *status.Diagnosis) error {
		if o.format == JSON {
			return json.NewEncoder(o.out.W).Encode(map[string]any{"status": st, "diagnosis": d})
		}
		judged := *st
		judged.Health = d.Health
		text := s.headline(&judged) + s.Dim.Render("at "+st.Time.Format(time.TimeOnly)+" "+s.Dot+" Ctrl-C ends") + "\n"
		text += s.findings(d) + "\n" + s.nodeTable(st.Nodes, st.NodesUnknown) + "\n" + s.componentTable(st.ControlPlane) + "\n" + s.etcdTable(st.Etcd)
		if st.Function != nil {
			text += "\n" + s.function(st.Function)
		}
		return board.Show(text)
	}
}
