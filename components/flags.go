package components

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// flagged is the command with the flags that the file sets: in the place of Slipway's own of that name, added to its list, or behind them.
func (in *Input) flagged(command []string) []string {
	set := maps.Clone(in.Cluster.Flags[command[0]])
	out := slices.Clone(command)
	for i, arg := range out {
		name, own, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		if value, there := set[name]; there && i > 0 {
			if kubeflags.IsAdditive(name) {
				value = kubeflags.MergeLists(own, value)
			}
			out[i] = "--" + name + "=" + value
			delete(set, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		out = append(out, "--"+name+"="+set[name])
	}
	return out
}

// refuseFlags stops flags that would take away a protection. Files are judged before; this holds whichever way the declaration came here.
func (in *Input) refuseFlags(n config.Node) error {
	if n.Role != config.ControlPlane {
		return nil
	}
	for _, program := range slices.Sorted(maps.Keys(in.Cluster.Flags)) {
		set := in.Cluster.Flags[program]
		for _, name := range slices.Sorted(maps.Keys(set)) {
			if refusal := kubeflags.Refusal(program, name, set[name]); refusal != "" {
				return fmt.Errorf("%s That is how the cluster is declared: slipway export writes its file, in which flags can be changed, and slipway apply takes it from there", refusal)
			}
		}
	}
	return nil
}

// flagFileStore returns the file in which a control plane keeps [Input.FlagFiles], for commands that lack the operator's
// files. A cluster without files for flags has none.
func (in *Input) flagFileStore(n config.Node) ([]node.Resource, error) {
	if n.Role != config.ControlPlane || len(in.Cluster.Files) == 0 {
		return nil, nil
	}
	text, err := json.Marshal(in.FlagFiles)
	return []node.Resource{secretFile(pki.FlagFilesPath, text)}, err
}

// addFlagFiles gives p the operator's files for its flags: it sets the flags, mounts the files, and makes them inputs.
// It returns the resources that must precede p's manifest. owner is the user that p runs as.
func (in *Input) addFlagFiles(p *staticPod, owner node.Account) ([]node.Resource, error) {
	program := p.name
	if len(in.Cluster.Files[program]) == 0 {
		return nil, nil
	}
	out := []node.Resource{owned(dir(flagfile.Dir(program), 0o700), owner)}
	p.mounts = append(p.mounts, mount{path: flagfile.Dir(program)})
	for _, flag := range slices.Sorted(maps.Keys(in.Cluster.Files[program])) {
		f := in.FlagFiles.Files[program][flag]
		content, err := in.mergeFlagFile(program, flag, f)
		if err != nil {
			return nil, fmt.Errorf("the file for --%s of %s: %w", flag, program, err)
		}
		out = append(out, owned(secretFile(flagfile.Path(program, flag), content), owner))
		for i, part := range f.Parts {
			out = append(out, owned(secretFile(flagfile.PartPath(program, flag, i), part), owner))
		}
		sockets, err := flagfile.File{Content: content}.SocketDirs(program, flag)
		if err != nil {
			return nil, fmt.Errorf("the file for --%s of %s: %w", flag, program, err)
		}
		for _, socket := range sockets {
			if m := (mount{path: socket}); !slices.Contains(p.mounts, m) {
				p.mounts = append(p.mounts, m)
			}
		}
		p.command = withFileFlag(p.command, flag, flagfile.Path(program, flag))
	}
	p.inputs = slices.Concat(p.inputs, out)
	return out, nil
}

// withFileFlag returns command with the flag set to path. The files of [Input.authorizersFile] get no flag.
func withFileFlag(command []string, flag, path string) []string {
	if flag == flagfile.Authorization || flag == flagfile.AuthorizationWebhook {
		return command
	}
	out := slices.DeleteFunc(slices.Clone(command), func(arg string) bool { return strings.HasPrefix(arg, "--"+flag+"=") })
	if flag == flagfile.SNI { // the certificate, and the key
		path += "," + path
	}
	return append(out, "--"+flag+"="+path)
}

// mergeFlagFile returns the content of f, merged with Slipway's own settings for that flag. It checks f again, because f
// may come from a machine or an archive.
func (in *Input) mergeFlagFile(program, flag string, f flagfile.File) ([]byte, error) {
	if err := f.Check(program, flag); err != nil {
		return nil, err
	}
	switch flag {
	case flagfile.Admission:
		return in.mergeAdmission(f.Content)
	case flagfile.Authentication:
		return in.mergeAuthentication(f.Content)
	case flagfile.Encryption:
		return in.FlagFiles.Encryption, flagfile.File{Content: in.FlagFiles.Encryption}.Check(program, flag)
	case flagfile.Scheduler:
		return mergeScheduler(f.Content, layout.Kubernetes+"/scheduler.conf")
	}
	return f.Content, nil
}

// mergeScheduler adds the settings that the scheduler no longer takes from its flags when it has a configuration file.
func mergeScheduler(content []byte, kubeconfig string) ([]byte, error) {
	doc, err := flagfile.Parse(content)
	if err != nil {
		return nil, err
	}
	if _, set := doc["enableProfiling"]; !set {
		doc["enableProfiling"] = false
	}
	config.Merge(doc, map[string]any{"clientConnection": map[string]any{"kubeconfig": kubeconfig}})
	return yaml.Marshal(doc)
}

// mergeAdmission adds the settings of the pod_security block to the operator's AdmissionConfiguration. If that
// configures PodSecurity itself, mergeAdmission exempts kube-system.
func (in *Input) mergeAdmission(content []byte) ([]byte, error) {
	c, err := flagfile.ParseAdmission(content)
	if err != nil {
		return nil, err
	}
	c.APIVersion = "apiserver.config.k8s.io/v1"
	for _, p := range c.Plugins {
		if p.Name != flagfile.PodSecurityPlugin {
			continue
		}
		if in.Cluster.PodSecurity.IsSet() {
			return nil, errors.New("it configures PodSecurity, and so does the pod_security block: remove one of them")
		}
		if p.Configuration.Raw, err = exemptSystem(p.Configuration.Raw); err != nil {
			return nil, err
		}
		return encode(c)
	}
	own, err := in.podSecurityPlugins()
	if err != nil {
		return nil, err
	}
	c.Plugins = append(c.Plugins, own...)
	return encode(c)
}

// exemptSystem adds kube-system to the exempt namespaces of a PodSecurityConfiguration, and returns it as JSON.
func exemptSystem(settings []byte) ([]byte, error) {
	doc, err := flagfile.Parse(settings)
	if err != nil {
		return nil, err
	}
	exemptions, _ := doc["exemptions"].(map[string]any)
	if exempt, _ := exemptions["namespaces"].([]any); !slices.Contains(exempt, any(metav1.NamespaceSystem)) {
		config.Merge(doc, map[string]any{"exemptions": map[string]any{"namespaces": append(exempt,
			metav1.NamespaceSystem)}})
	}
	return json.Marshal(doc)
}

// mergeAuthentication adds the operator's JWT authenticators to Slipway's AuthenticationConfiguration. Their users
// cannot have the cluster's own names.
func (in *Input) mergeAuthentication(content []byte) ([]byte, error) {
	var theirs apiserverv1.AuthenticationConfiguration
	if err := flagfile.DecodeStrict(content, &theirs); err != nil {
		return nil, err
	}
	merged := in.authentication()
	for _, jwt := range theirs.JWT {
		for _, rule := range notReserved() {
			if !slices.Contains(jwt.UserValidationRules, rule) {
				jwt.UserValidationRules = append(jwt.UserValidationRules, rule)
			}
		}
		merged.JWT = append(merged.JWT, jwt)
	}
	return encode(merged)
}

// overlayHeader begins the first line of a configuration file that has fields from the cluster file. A digest of those
// fields follows.
const overlayHeader = "# With settings of the cluster file: "

// withOverlay merges overlay into the fields of program's configuration. It returns an error if overlay has a protected
// field, so that a stored declaration cannot set one either.
// The values are untyped, because Go's types would drop false and 0.
func withOverlay(program string, fields, overlay map[string]any) (map[string]any, error) {
	for path, value := range kubeflags.Leaves(overlay) {
		if refusal := kubeflags.FieldRefusal(program, path, value); refusal != "" {
			return nil, errors.New(refusal)
		}
	}
	config.Merge(fields, overlay)
	return fields, nil
}

// headerFor returns the comment that begins a configuration file with this overlay, or nil for an empty overlay.
func headerFor(overlay map[string]any) []byte {
	if len(overlay) == 0 {
		return nil
	}
	return []byte(overlayHeader + digest(overlay) + "\n")
}

// digest returns a short hash of values, which must not be secret.
func digest(values ...any) string {
	text, _ := json.Marshal(values) //nolint:errchkjson // the values are those of JSON documents
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:6])
}

// ChangesOverlay reports whether c changes the fields that the cluster file gives the kubelet or containerd. Many of
// them affect only new pods, and some make the kubelet reject those that run.
func ChangesOverlay(c node.Change) bool {
	header := func(text string) string {
		if first, _, _ := strings.Cut(text, "\n"); strings.HasPrefix(first, overlayHeader) {
			return first
		}
		return ""
	}
	isConfig := c.ID == node.KindFile.ID(layout.KubeletConfig) || c.ID == node.KindFile.ID(layout.ContainerdConf)
	return isConfig && c.Action == node.Update && header(c.Before) != header(c.After)
}
