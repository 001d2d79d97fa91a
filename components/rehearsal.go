package components

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/flagfile"
)

// RehearsalKubeconfig is the file with which the programs of a [Rehearsal] reach its API server.
const RehearsalKubeconfig = "kubeconfig"

// Rehearsal has a control plane's settings for a copy on any computer. They name no path outside its working directory,
// hold no secret, and let it call no other service.
type Rehearsal struct {
	Flags   map[string][]string // by program
	Files   map[string][]byte   // by their names in the working directory
	Omitted []string            // settings that the copy cannot have, as phrases
}

// Rehearsal returns the settings of the first control plane. It needs only in.Cluster and in.FlagFiles.
func (in *Input) Rehearsal() (*Rehearsal, error) {
	first := in.Cluster.ControlPlanes()[0]
	if err := in.refuseFlags(first); err != nil { // the declaration may come from an archive
		return nil, err
	}
	r := &Rehearsal{Files: map[string][]byte{}, Flags: map[string][]string{}}
	for _, command := range [][]string{
		in.flagged([]string{"etcd"}), // all of Slipway's own are about members and TLS
		withoutWebhookFlags(in.flagged(in.apiserverCommand(first))),
		in.flagged(in.controllerManagerCommand(RehearsalKubeconfig, layout.PKI+"/ca.crt")),
		in.flagged(in.schedulerCommand(RehearsalKubeconfig)),
	} {
		r.Flags[command[0]] = slices.DeleteFunc(command[1:], needsMachine)
	}
	if err := in.rehearseOwnFiles(r); err != nil {
		return nil, err
	}
	for _, program := range slices.Sorted(maps.Keys(in.Cluster.Files)) {
		for _, flag := range slices.Sorted(maps.Keys(in.Cluster.Files[program])) {
			if err := in.rehearseFile(r, program, flag); err != nil {
				return nil, fmt.Errorf("the file for --%s of %s: %w", flag, program, err)
			}
		}
	}
	if in.Cluster.Audit.Webhook.URL != "" {
		r.Omitted = append(r.Omitted, "the audit webhook")
	}
	r.dropUnconfiguredPlugins()
	return r, r.isolateLogins()
}

// needsMachine reports whether a flag names a path or another service, or works only beside a flag that does.
func needsMachine(arg string) bool {
	name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
	isAmong := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	}
	return strings.HasPrefix(value, "/") || strings.HasSuffix(name, "-kubeconfig") || strings.Contains(name, "distributed-tracing") ||
		isAmong("requestheader-", "encryption-provider-config", "log-outputs", "enable-log-rotation", "listen-", "etcd-servers")
}

func (r *Rehearsal) addFile(program, flag string, content []byte) {
	name := fileOf(program, flag)
	r.Files[name], r.Flags[program] = content, withFileFlag(r.Flags[program], flag, name)
}

func fileOf(program, flag string) string { return program + "." + flag }

// rehearseOwnFiles adds the files that Slipway writes from blocks of the cluster file.
func (in *Input) rehearseOwnFiles(r *Rehearsal) error {
	audit, err := in.audit()
	if err != nil {
		return err
	}
	r.addFile(layout.APIServer, "audit-policy-file", audit[0].File.Content)
	admission, err := in.admission()
	if err != nil {
		return err
	}
	for _, own := range admission {
		r.addFile(layout.APIServer, flagfile.Admission, own.File.Content)
	}
	authentication, err := encode(in.authentication())
	r.addFile(layout.APIServer, flagfile.Authentication, authentication)
	return err
}

// rehearseFile adds the operator's file for a flag, unless that may hold a secret or name another service.
func (in *Input) rehearseFile(r *Rehearsal, program, flag string) error {
	f := in.FlagFiles.Files[program][flag]
	isHarmless := slices.Contains([]string{
		flagfile.Admission, flagfile.Authentication, flagfile.Scheduler, "allow-metric-labels-manifest", "leader-migration-config",
		"pv-recycler-pod-template-filepath-hostpath", "pv-recycler-pod-template-filepath-nfs",
	}, flag)
	switch {
	case flag == flagfile.Encryption: // it is tried on the data
		return nil
	case !isHarmless || len(f.Parts) > 0 || len(f.Content) == 0:
		r.Omitted = append(r.Omitted, fmt.Sprintf("the file for --%s of %s", flag, program))
		return nil
	}
	content, err := in.mergeFlagFile(program, flag, f)
	if err == nil && flag == flagfile.Scheduler {
		content, err = mergeScheduler(content, RehearsalKubeconfig)
	}
	r.addFile(program, flag, content)
	return err
}

// dropUnconfiguredPlugins turns off the admission plugins that cannot start, because their file is omitted.
func (r *Rehearsal) dropUnconfiguredPlugins() {
	const flag = "--enable-admission-plugins="
	for i, arg := range r.Flags[layout.APIServer] {
		if plugins, found := strings.CutPrefix(arg, flag); found {
			r.Flags[layout.APIServer][i] = flag + strings.Join(slices.DeleteFunc(strings.Split(plugins, ","), func(plugin string) bool {
				return flagfile.Unconfigured(plugin, r.Files[fileOf(layout.APIServer, flagfile.Admission)]) != ""
			}), ",")
		}
	}
}

// isolateLogins keeps the API server from asking identity providers for their keys. It still compiles their rules.
func (r *Rehearsal) isolateLogins() (err error) {
	name := fileOf(layout.APIServer, flagfile.Authentication)
	var c apiserverv1.AuthenticationConfiguration
	if err := flagfile.DecodeStrict(r.Files[name], &c); err != nil {
		return err
	}
	c.Anonymous = nil
	for i := range c.JWT {
		r.Omitted = append(r.Omitted, "logins through "+c.JWT[i].Issuer.URL)
		c.JWT[i].Issuer.DiscoveryURL = new("https://127.0.0.1:0/" + strconv.Itoa(i)) // nothing can listen there
	}
	r.Files[name], err = encode(&c)
	return err
}
