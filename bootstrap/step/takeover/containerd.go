package takeover

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/pelletier/go-toml"

	"github.com/slipway/slipway/internal/base/layout"
)

// containerdConfig is a table of containerd's configuration file.
type containerdConfig map[string]any

func readContainerd(text []byte) (containerdConfig, error) {
	tree, err := toml.LoadBytes(text)
	if err != nil {
		return nil, fmt.Errorf("%s is no TOML: %w", layout.ContainerdConf, err)
	}
	return tree.ToMap(), nil
}

// find lists the values of these keys at any depth: each version of the file has them in other tables. Arrays give
// their elements.
func (c containerdConfig) find(keys ...string) (values []any) {
	for _, key := range slices.Sorted(maps.Keys(c)) {
		table, _ := c[key].(map[string]any)
		switch array, isArray := c[key].([]any); {
		case !slices.Contains(keys, key):
			values = append(values, containerdConfig(table).find(keys...)...)
		case isArray:
			values = append(values, array...)
		default:
			values = append(values, c[key])
		}
	}
	return values
}

// otherRuntime finds a container runtime other than runc, or a data directory elsewhere: running containers would be
// lost.
func (c containerdConfig) otherRuntime() string {
	for _, value := range c.find("runtimes") {
		runtimes, _ := value.(map[string]any)
		for name := range runtimes {
			if name != "runc" {
				return "the runtime " + name
			}
		}
	}
	if root, _ := c["root"].(string); root != "" && root != layout.Containerd {
		return "its data in " + root
	}
	return ""
}

// otherCNIDirectory finds a place of CNI plugins or their configuration that Slipway's containerd does not look at,
// such as Debian's /usr/lib/cni.
func (c containerdConfig) otherCNIDirectory() string {
	for _, value := range c.find("bin_dir", "bin_dirs", "conf_dir", "conf_template") {
		if dir, _ := value.(string); dir != "" &&
			!slices.Contains([]string{layout.CNIPlugins, layout.PodNetworks}, path.Clean(dir)) {
			return dir
		}
	}
	return ""
}
