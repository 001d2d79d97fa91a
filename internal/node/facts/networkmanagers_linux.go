package facts

import (
	"context"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// findNetworkManagers sets l.NetworkManagers and l.NetworkFiles.
func findNetworkManagers(ctx context.Context, m machine.Machine, l *node.Layout) error {
	units := []string{layout.NetworkManagerService, layout.NetworkdService}
	said, err := machine.Output(ctx, nil, append([]string{"systemctl", "show", "--property=ActiveState,UnitFileState"}, units...)...)
	if err != nil {
		return err
	}
	for i, paragraph := range strings.SplitN(said, "\n\n", len(units)) {
		if strings.Contains(paragraph, "ActiveState=activ") || strings.Contains(paragraph, "UnitFileState=enabled") {
			l.NetworkManagers = append(l.NetworkManagers, units[i])
		}
	}
	if !slices.Contains(l.NetworkManagers, layout.NetworkdService) {
		return nil
	}
	interfaces, err := net.Interfaces()
	l.NetworkFiles = map[string]string{}
	for _, i := range interfaces {
		state := "/run/systemd/netif/links/" + strconv.Itoa(i.Index)
		if file := m.Field(state, "NETWORK_FILE="); file != "" && m.Field(state, "ADMIN_STATE=") != "unmanaged" {
			l.NetworkFiles[i.Name] = filepath.Base(file)
		}
	}
	return err
}
