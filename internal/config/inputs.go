package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/secret"
)

// InputPaths returns the operator's files, folders and patterns that the cluster is made from. It leaves out the bundle,
// and the files of passwords and keys.
func (c *Cluster) InputPaths() []string {
	paths := slices.DeleteFunc(slices.Clone(c.inputs), secret.IsEnv)
	for _, m := range c.Manifests {
		paths = append(paths, m.Path)
	}
	for _, chart := range c.Charts {
		if !chart.IsRemote() {
			paths = append(paths, chart.Source)
		}
	}
	return paths
}

// OutsideInputs describes the other inputs, as far as the file knows them: variables, the choice of files, the environment,
// and the files that those of flags refer to. The text is secret.
func (c *Cluster) OutsideInputs() string { return c.outside }

// describeOutside returns the text of [Cluster.OutsideInputs].
func (d *draft) describeOutside() string {
	var lines []string
	add := func(kind string, words ...string) { lines = append(lines, fmt.Sprintf("%s %q", kind, words)) }
	for _, path := range slices.Concat([]string{d.File}, d.opts.More, d.opts.VarFiles) {
		add("file", filepath.Base(path))
	}
	for name, value := range d.GivenVariables() {
		add("variable", name, value)
	}
	for _, source := range d.inputs {
		if name, isEnv := strings.CutPrefix(source, secret.EnvPrefix); isEnv {
			add("environment", name, os.Getenv(name))
		}
	}
	for _, files := range d.Files {
		for _, f := range files {
			for _, part := range f.File.Parts {
				add("part", string(part))
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
