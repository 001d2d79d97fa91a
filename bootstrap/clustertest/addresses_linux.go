package clustertest

import (
	"regexp"
	"strings"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/inventory"
)

// Move gives a machine another address. Its kubelet, etcd and API server work again when they are configured for it.
func (w *World) Move(name, address string) { w.edit(name, func(m *machine) { m.address = address }) }

// Clone gives the unused machine to the identity of the machine from, as a copy of its disk would.
func (w *World) Clone(from, to string) {
	var copied *inventory.Inventory
	w.edit(from, func(m *machine) {
		var err error
		copied, err = inventory.Read(m.Machine)
		must(w.t, err)
	})
	w.edit(to, func(m *machine) { must(w.t, inventory.Write(m.Machine, copied)) })
}

var (
	ownAddress = regexp.MustCompile(`--(?:node-ip=|advertise-address=|listen-peer-urls=https://)([0-9.]+)`)
	serverURL  = regexp.MustCompile(`server: https://(.*)`)
)

// firstGroup returns what the first group of pattern matches in text, or "".
func firstGroup(pattern *regexp.Regexp, text []byte) string {
	if found := pattern.FindSubmatch(text); found != nil {
		return string(found[1])
	}
	return ""
}

// holdsEndpoint reports whether m balances at a shared address, which is given as HOST:PORT.
func (m *machine) holdsEndpoint(address string) bool {
	shared, _, _ := strings.Cut(address, ":")
	return m.works("haproxy") && m.works("keepalived") &&
		strings.Contains(string(m.file(components.KeepalivedFile)), " "+shared+"/32 ")
}

// findsAPI reports whether the kubelet of m knows a shared address, or the present address of a control plane.
func (w *World) findsAPI(m *machine) bool {
	server := firstGroup(serverURL, m.file(layout.KubeletConf))
	return strings.HasSuffix(server, ".100:6443") || w.at(server) != nil
}
