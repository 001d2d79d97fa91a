package effective

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/layout"
)

// The plugins of containerd that serve the kubelet, by their names in version 3 of config.toml.
const (
	ImagesPlugin  = "io.containerd.cri.v1.images"
	RuntimePlugin = "io.containerd.cri.v1.runtime"
	criPlugin     = "io.containerd.grpc.v1.cri"
)

// maxImports limits the files of containerd's configuration on one machine.
const maxImports = 100

// Containerd holds the settings of a node's containerd.
type Containerd struct {
	Unit Unit
	// Config holds the values of config.toml and its imports that differ from the defaults of the machine's containerd.
	// The paths are those of version 3.
	Config Fields
	// RegistryFiles holds the files in the registries' directories, and the CAs that Config names, by path.
	RegistryFiles map[string][]byte
}

// readContainerd reads containerd's settings. Imported files override the file that imports them.
// https://github.com/containerd/containerd/blob/v2.1.0/cmd/containerd/server/config/config.go
func readContainerd(ctx context.Context, source Source) (c Containerd, err error) {
	if c.Unit, err = readUnit(ctx, source, layout.ContainerdService); err != nil {
		return c, err
	}
	program := "containerd"
	if len(c.Unit.Command) > 0 && path.Base(c.Unit.Command[0]) == program {
		program = strings.TrimLeft(c.Unit.Command[0], "-@:+!")
	}
	text, err := source.ContainerdDefaults(ctx, program)
	if err != nil {
		return c, err
	}
	defaults, err := parseContainerd(text)
	if err != nil {
		return c, fmt.Errorf("the output of containerd config default: %w", err)
	}
	main := cmp.Or(flagValue(ParseFlags(c.Unit.Command), "config", "c"), layout.ContainerdConf)
	if c.Config, err = readImports(ctx, source, main); err != nil {
		return c, err
	}
	for p, now := range changedDefaults() {
		if old, ok := defaults[p]; ok {
			c.Config[p], defaults[p] = cmp.Or(c.Config[p], old), now
		}
	}
	maps.DeleteFunc(c.Config, func(p Path, value any) bool { return Equal(value, defaults[p]) || value == "" })
	for _, architecture := range arch.Names() {
		legacy := legacyDefaults(architecture)
		maps.DeleteFunc(c.Config, func(p Path, value any) bool { return legacy[p] != nil && Equal(value, legacy[p]) })
	}
	var patterns []string
	for _, dir := range c.RegistryDirs() {
		patterns = append(patterns, path.Join(dir, "*/*"))
	}
	for p := range c.Config {
		if keys := p.Keys(); keys[len(keys)-1] == "ca_file" {
			patterns = append(patterns, c.Config.Text(keys...))
		}
	}
	c.RegistryFiles, err = source.Glob(ctx, patterns...)
	return c, err
}

// RegistryDirs returns the directories in which containerd looks for the settings of registries.
func (c Containerd) RegistryDirs() []string {
	const byDefault = layout.Registries + ":/etc/docker/certs.d"
	return strings.Split(cmp.Or(c.Config.Text("plugins", ImagesPlugin, "registry", "config_path"), byDefault), ":")
}

// readImports merges the file main and all that it imports.
func readImports(ctx context.Context, source Source, main string) (Fields, error) {
	merged, loaded := Fields{}, map[string]bool{}
	for pending, rounds := []string{main}, 0; len(pending) > 0; pending, rounds = pending[1:], rounds+1 {
		files, err := source.Glob(ctx, pending[0])
		if err != nil {
			return nil, err
		}
		if max(rounds, len(loaded))+len(files) > maxImports {
			return nil, fmt.Errorf("%q imports more than %d files", main, maxImports)
		}
		for _, file := range slices.Sorted(maps.Keys(files)) {
			if loaded[file] {
				continue
			}
			loaded[file] = true
			fields, err := parseContainerd(files[file])
			if err != nil {
				return nil, fmt.Errorf("%q: %w", file, err)
			}
			imports, _ := fields["imports"].([]any)
			for _, item := range imports {
				pattern := fmt.Sprint(item)
				if !path.IsAbs(pattern) {
					pattern = path.Join(path.Dir(file), pattern)
				}
				pending = append(pending, pattern)
			}
			maps.Copy(merged, fields)
		}
	}
	delete(merged, "imports")
	return merged, nil
}

// ParseTOML returns the values in a TOML file. Its error does not quote the text, which may be secret.
func ParseTOML(text []byte) (Fields, error) {
	count := func(sign byte) int { return bytes.Count(text, []byte{sign}) }
	if count('[')+count('{')+count('.') > 10000 { // the parser recurses without a limit
		return nil, errors.New("it has too many tables and lists")
	}
	tree, err := toml.LoadBytes(text)
	if err != nil {
		position, _, _ := strings.Cut(err.Error(), ":")
		return nil, fmt.Errorf("expected TOML at %.12s", position)
	}
	plain, err := json.Marshal(tree.ToMap())
	if err != nil {
		return nil, errors.New("it holds a number that is not finite")
	}
	values, err := ParseYAML(plain)
	return Flatten(values), err
}

// parseContainerd returns the values in a config.toml of any version, at the paths of version 3.
func parseContainerd(text []byte) (Fields, error) {
	fields, err := ParseTOML(text)
	out := Fields{}
	for _, p := range fields.Paths() {
		keys, value := migrate(p.Keys()), fields[p]
		if PathOf(keys...) == PathOf("plugins", RuntimePlugin, "cni", "bin_dir") && value != "" {
			keys[3], value = "bin_dirs", []any{value}
		}
		if moved := PathOf(keys...); p != "version" && IsZero(out[moved]) { // a value may have its old and its new name
			out[moved] = value
		}
	}
	return out, err
}

// migrate returns the keys that a value from version 1, 2 or 4 of config.toml has in version 3.
// https://github.com/containerd/containerd/blob/v2.1.0/docs/cri/config.md
func migrate(keys []string) []string {
	if len(keys) < 3 || keys[0] != "plugins" {
		return keys
	}
	plugin, rest := keys[1], keys[2:]
	plugin = cmp.Or(map[string]string{
		"cri": criPlugin, "linux": "io.containerd.runtime.v1.linux", "opt": "io.containerd.internal.v1.opt",
		"scheduler": "io.containerd.gc.v1.scheduler", "diff-service": "io.containerd.service.v1.diff-service",
		"cgroups":                           "io.containerd.monitor.task.v1.cgroups",
		"io.containerd.monitor.v1.cgroups":  "io.containerd.monitor.task.v1.cgroups",
		"restart":                           "io.containerd.monitor.container.v1.restart",
		"io.containerd.internal.v1.restart": "io.containerd.monitor.container.v1.restart",
	}[plugin], plugin)
	if server, ok := strings.CutPrefix(plugin, "io.containerd.server.v1."); ok && server != "grpc-tcp" {
		return append([]string{server}, rest...)
	}
	isOneOf := func(key, names string) bool { return slices.Contains(strings.Fields(names), key) }
	switch last := len(rest) - 1; {
	case plugin != criPlugin:
	case rest[0] == "sandbox_image":
		plugin, rest = ImagesPlugin, []string{"pinned_images", "sandbox"}
	case isOneOf(rest[0], "registry image_decryption max_concurrent_downloads image_pull_progress_timeout "+
		"image_pull_with_sync_fs stats_collect_period"):
		plugin = ImagesPlugin
	case last == 1 && isOneOf(rest[1], "snapshotter disable_snapshot_annotations discard_unpacked_layers"):
		plugin, rest = ImagesPlugin, rest[1:]
	case !isOneOf(rest[0], "disable_tcp_service stream_server_address stream_server_port stream_idle_timeout "+
		"enable_tls_streaming x509_key_pair_streaming"):
		if plugin = RuntimePlugin; rest[last] == "sandbox_mode" {
			rest[last] = "sandboxer"
		}
	}
	return append([]string{"plugins", plugin}, rest...)
}

// changedDefaults returns the defaults of Slipway's containerd that containerd 1 does not share. A machine's value is a
// setting if it differs from these, also if no file has it.
func changedDefaults() Fields {
	return builtIn(`plugins: {
io.containerd.cri.v1.runtime: {enable_unprivileged_ports: true, enable_unprivileged_icmp: true},
io.containerd.nri.v1.nri: {disable: false}}`)
}

// legacyDefaults returns former defaults of settings that containerd no longer has. Files that were made with
// "containerd config default" keep them for years.
func legacyDefaults(architecture string) Fields {
	return builtIn(`plugins: {
io.containerd.runtime.v1.linux: {runtime: runc, shim: containerd-shim},
io.containerd.internal.v1.tracing: {sampling_ratio: 1, service_name: containerd},
io.containerd.transfer.v1.local: {unpack_config: [{differ: "", platform: linux/` + architecture + `, snapshotter: overlayfs}]},
io.containerd.cri.v1.runtime: {enable_cdi: true}}`)
}
