package facts

import (
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/machine"
)

// readDistributions returns the ID of the distribution and the IDs of those that it is like, such as rocky, rhel, fedora.
func readDistributions(m machine.Machine) []string {
	path := "/etc/os-release"
	if !m.Exists(path) {
		path = "/usr/lib/os-release"
	}
	return strings.Fields(strings.NewReplacer(`"`, "", "'", "").Replace(m.Field(path, "ID=") + " " + m.Field(path, "ID_LIKE=")))
}

// hasCloudSetup reports whether the service or the timer of nm-cloud-setup is enabled.
func hasCloudSetup(m machine.Machine) bool {
	return m.Exists(layout.Units+"/NetworkManager.service.wants/nm-cloud-setup.service") ||
		m.Exists(layout.Units+"/timers.target.wants/nm-cloud-setup.timer")
}
