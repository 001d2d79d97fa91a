package fleet

import (
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
)

func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Names are the names of machines.
func Names(machines []*Machine) (out []string) {
	for _, m := range machines {
		out = append(out, m.Node.Name)
	}
	return out
}

func List(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

// Warn tells sink of an etcd that for now survives less than it did.
func Warn(sink event.Sink, text string) { sink.Emit(event.Event{Kind: event.Warning, Message: text}) }

func NodeNames(nodes []config.Node) string {
	var out []string
	for _, n := range nodes {
		out = append(out, n.Name)
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}
