package components

import (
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
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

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
		return mergeScheduler(f.Content)
	}
	return f.Content, nil
}

// mergeScheduler adds the settings that the scheduler no longer takes from its flags when it has a configuration file.
func mergeScheduler(content []byte) ([]byte, error) {
	doc, err := flagfile.Parse(content)
	if err != nil {
		return nil, err
	}
	if _, set := doc["enableProfiling"]; !set {
		doc["enableProfiling"] = false
	}
	config.Merge(doc, map[string]any{"clientConnection": map[string]any{"kubeconfig": layout.Kubernetes + "/scheduler.conf"}})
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
