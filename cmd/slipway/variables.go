package main

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/seal"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// Remedies and saved plans must bring the values of variables to the next command. Without one, that command would take
// the default, and might remove nodes. Both end up in logs and tickets, so they have the values sealed, with a key that
// stays on the operator's computer.

const variablesKeyName = "variables.key"

// variablesKey calls get for the key in dir, or for the user's own key if dir is "".
func variablesKey(get func(path string) (seal.Key, error), dir string) (seal.Key, error) {
	if dir == "" {
		settings, err := os.UserConfigDir()
		if err != nil {
			return nil, err
		}
		dir = filepath.Join(settings, "slipway")
	}
	return get(filepath.Join(dir, variablesKeyName))
}

// openVariable returns the value of the named variable, which was sealed with the key in dir.
func openVariable(dir, name, sealed string) (string, error) {
	key, err := variablesKey(seal.ReadKey, dir)
	if err != nil {
		return "", err
	}
	return key.Open(name, sealed)
}

// opened returns the values of --var, with those that come from a remedy in clear.
func (f varsFlag) opened() (map[string]string, error) {
	values := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(f)) {
		value, err := f[name], error(nil)
		if seal.IsSealed(value) {
			value, err = openVariable("", name, value)
		}
		if err != nil {
			return nil, exit.Errorf(exit.Input, "--var %s has a sealed value, which only the user and the computer that printed it can read: %w", name, err).
				WithRemedy("write the value itself after " + sanitize.ShellWord(name+"="))
		}
		values[name] = value
	}
	return values, nil
}

// sealedVars returns the flags that give a command in a remedy the values of --var and of the environment. The
// environment may have been set for this command alone.
func (f *clusterFlags) sealedVars() (words []string) {
	values := map[string]string{}
	maps.Copy(values, f.environment)
	maps.Copy(values, f.vars)
	if len(values) == 0 {
		return nil
	}
	key, err := variablesKey(seal.EnsureKey, "")
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch value := values[name]; {
		case seal.IsSealed(value):
			words = append(words, "--var", sanitize.ShellWord(name+"="+value))
		case err == nil:
			words = append(words, "--var", sanitize.ShellWord(name+"="+key.Seal(name, value)))
		default: // the command then asks for name=value; a placeholder would be taken for the value
			words = append(words, "--var", sanitize.ShellWord(name))
		}
	}
	return words
}

// hideOf returns a function that redacts the sensitive values of the cluster file, once cmd has loaded that. Slipway itself
// prints none, but it quotes the logs and events of programs that were given one.
func hideOf(cmd *cobra.Command) func(string) string {
	f := cmp.Or(clusterFlagsOf(cmd), new(clusterFlags))
	return func(text string) string { return f.sensitive.Known(text) }
}

// savedVariables are the variables of a saved plan. The plan's digest proves that the apply has the same values.
type savedVariables struct {
	// Vars has the sealed values of --var. A value is "" if there was no key to seal it with.
	Vars map[string]string `json:"vars,omitempty"`
	// KeyDir is the state directory with their key, or "" for the user's own key.
	KeyDir string `json:"varsKeyDirectory,omitempty"`
	// Environment names the variables that had their values from there. The apply needs them again.
	Environment []string `json:"environment,omitempty"`
}

// saveVariables returns the variables with which f has loaded c.
func (f *clusterFlags) saveVariables(c *config.Cluster) (savedVariables, error) {
	s := savedVariables{Vars: map[string]string{}, Environment: slices.Sorted(maps.Keys(f.environment))}
	values, err := f.vars.opened()
	if err != nil || len(values) == 0 {
		return s, err
	}
	// Jobs of a pipeline share the state directory more often than a home. Any other path than the default may be made
	// of a variable, and so cannot stand in the plan.
	usual := filepath.Join(filepath.Dir(c.File), ".slipway", c.Name)
	if dir, _ := filepath.Abs(usual); dir == c.StateDir && !f.keysInMemory {
		s.KeyDir = usual
	}
	key, noKey := variablesKey(seal.EnsureKey, s.KeyDir)
	for name, value := range values {
		if s.Vars[name] = ""; noKey == nil {
			s.Vars[name] = key.Seal(name, value)
		}
	}
	return s, nil
}

// restore returns the values of --var for the apply of the plan. given are those on its command line.
func (s savedVariables) restore(given varsFlag) (varsFlag, error) {
	differs := exit.New(exit.Input, "the plan was saved with other values of --var", "leave the flag out, or plan again")
	values, err := given.opened()
	if err != nil {
		return nil, err
	}
	for name := range values {
		if _, saved := s.Vars[name]; !saved && !slices.Contains(s.Environment, name) {
			return nil, differs
		}
	}
	var missing []string
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(s.Vars)), s.Environment) {
		saved, unreadable := openVariable(s.KeyDir, name, s.Vars[name])
		value, isGiven := values[name]
		_, inEnvironment := os.LookupEnv(hclfile.VariablePrefix + name)
		switch {
		case unreadable == nil && isGiven && value != saved:
			return nil, differs
		case unreadable == nil:
			values[name] = saved
		case !isGiven && !inEnvironment:
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		return nil, exit.New(exit.Input, "the plan needs the values of these variables, which it has not, or cannot decrypt here: "+
			strings.Join(sanitize.Lines(missing, len(missing)), ", "),
			"give the same values as to plan, with --var or in "+hclfile.VariablePrefix+"NAME")
	}
	return values, nil
}
