// Package upstream checks the settings of the kubelet and kube-proxy with Kubernetes' own validation. It runs the
// code of the cluster's version, which is in the bundle, on the operator's computer.
package upstream

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeflags"
)

// ErrUnavailable means that the bundle's program could not check anything, because it does not run on this computer.
var ErrUnavailable = errors.New("the values in config could not be checked")

// checkTimeout limits one run of the program, which needs a fraction of a second.
const checkTimeout = time.Minute

// Check validates the configurations that c gives the kubelets and kube-proxy. It returns an objection for each
// problem, at the field that the problem names. The fields must have passed preflight.CheckFlags.
//
// Check does nothing if c has no such settings. Otherwise it unpacks a bundle's program into the user's cache directory,
// and runs it. The error wraps [ErrUnavailable] if that fails.
func Check(ctx context.Context, c *config.Cluster, bundles *bundle.Set) ([]config.Objection, error) {
	files, err := render(c)
	if err != nil || len(files) == 0 {
		return nil, err
	}
	b, err := bundles.Local()
	if err == nil {
		err = b.CheckRunsHere()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	program, err := b.Unpack("kube", "kubectl") // one copy serves both purposes
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return checkFiles(ctx, program, files)
}

// configFile is the configuration of one program, with the overlays that are in it.
type configFile struct {
	program  string
	text     []byte
	overlays config.Overlays
}

// render returns each different configuration that has an overlay.
func render(c *config.Cluster) (files []configFile, err error) {
	in := components.Input{Cluster: c}
	add := func(program string, overlays config.Overlays, fields map[string]any) error {
		sameBlock := func(a, b config.Overlay) bool { return a.Name == b.Name }
		if len(overlays) == 0 || slices.ContainsFunc(files, func(f configFile) bool {
			return f.program == program && slices.EqualFunc(f.overlays, overlays, sameBlock)
		}) {
			return nil
		}
		text, err := yaml.Marshal(fields)
		files = append(files, configFile{program, text, overlays})
		return err
	}
	for _, n := range slices.Concat(c.ControlPlanes(), c.Workers()) {
		overlays := slices.DeleteFunc(slices.Clone(c.Kubelet.Overlays), func(o config.Overlay) bool { return !o.Selects(n) })
		fields, err := in.KubeletConfig(n)
		if err := cmp.Or(err, add(kubeflags.Kubelet, overlays, fields)); err != nil {
			return nil, err
		}
	}
	fields, err := in.KubeProxyConfig()
	return files, cmp.Or(err, add(kubeflags.KubeProxy, c.KubeProxy, fields))
}

func checkFiles(ctx context.Context, program string, files []configFile) (objections []config.Objection, err error) {
	for _, f := range files {
		problems, err := run(ctx, program, f.text)
		if err != nil {
			return nil, err
		}
		for _, problem := range problems {
			problem = strings.TrimPrefix(problem, "invalid configuration: ")
			positions, path := f.locate(problem)
			o := config.Objection{At: positions.At(path...), Summary: "Bad value",
				Detail: fmt.Sprintf("With this setting, %s would not start: %s", f.program, hclfile.EndSentence(problem))}
			if !slices.Contains(objections, o) {
				objections = append(objections, o)
			}
		}
	}
	return objections, nil
}

// run returns the problems that check-config, a part of the program, finds in text.
func run(ctx context.Context, program string, text []byte) ([]string, error) {
	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	cmd := exec.CommandContext(limited, program)
	cmd.Args[0], cmd.Env, cmd.Stdin = "check-config", []string{}, bytes.NewReader(text)
	out, err := cmd.Output()
	switch {
	case err == nil:
		return nil, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case cmd.ProcessState.ExitCode() == 1 && len(out) > 0:
		return strings.Split(strings.TrimSpace(string(out)), "\n"), nil
	}
	return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// locate returns the field whose name comes first in problem, as the positions of its overlay and its path. If problem
// names none, locate returns the whole of the last overlay.
func (f configFile) locate(problem string) (positions hclfile.Positions, field []string) {
	problem = strings.ToLower(problem)
	positions, first := f.overlays[len(f.overlays)-1].Positions, len(problem)
	for _, o := range f.overlays {
		for path := range kubeflags.Leaves(o.Config) {
			for _, i := range []int{0, len(path) - 1} {
				if index := strings.Index(problem, strings.ToLower(path[i])); index >= 0 && index <= first {
					positions, field, first = o.Positions, path[:i+1], index
				}
			}
		}
	}
	return positions, field
}
