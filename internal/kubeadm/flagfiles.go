package kubeadm

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"reflect"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

// flagFile returns the file that a flag names, and the files to which that refers. It returns why not if a control
// plane was not read, or has other files.
func flagFile(all []program, flag string) (file effective.File, whyNot string) {
	for i, o := range all {
		if o.machine == nil {
			return file, "export could not read it from " + o.node.Name
		}
		own, ok := o.machine.Files[o.flags[flag]]
		switch {
		case !ok:
			return file, "there is no such file on " + o.node.Name
		case i > 0 && !reflect.DeepEqual(own, file):
			return file, "make the file the same on all control planes"
		}
		file = own
	}
	return file, ""
}

// keepFile adds the file of a flag to the export. It reports whether [reading.file] gives the flag the same content,
// and otherwise what the operator can do.
func (r *reading) keepFile(p program, all []program, flag string) (kept bool, remedy string) {
	file, whyNot := flagFile(all, flag)
	if whyNot != "" {
		return false, whyNot
	}
	parts := maps.Clone(file.Parts)
	main := flag
	for parts[main] != nil {
		main = "_" + main
	}
	parts[main] = file.Content
	is, err := flagfile.ReadWith(p.name, flag, main, func(name string) ([]byte, error) {
		if content, ok := parts[name]; ok {
			return content, nil
		}
		return nil, fs.ErrNotExist
	})
	if err != nil {
		return false, "Slipway cannot use the file: " + err.Error()
	}
	if dir := path.Join(r.dir, p.name, flag); r.dir != "" {
		for name, content := range parts {
			r.files[path.Join(dir, name)] = content
		}
		r.cluster.AddFile(p.name, flag, config.FlagFile{Path: path.Join(dir, main), File: is})
	}
	return reflect.DeepEqual(r.file().Files[p.name][flag].File, is), fmt.Sprintf("export --out saves a copy of the file. "+
		`Name it, unchanged, in component %q { files = { %s = "…" } }`, p.name, flag)
}

// keepAuditPolicy writes the API servers' audit policy into the audit block. Its results are those of [reading.keepFile].
func (r *reading) keepAuditPolicy(all []program) (kept bool, remedy string) {
	file, whyNot := flagFile(all, "audit-policy-file")
	if whyNot != "" {
		return false, whyNot
	}
	policy, err := config.ParseAuditPolicy(file.Content)
	if err != nil {
		return false, "it is no valid audit policy, or has unknown fields"
	}
	r.cluster.Audit.Policy = policy
	return r.file().Audit.Policy == policy, "keep it with audit { policy = … }"
}

// podSecurity keeps the default level of an API server that configures no Pod Security: it admits every pod.
// Any other level is in its file for admission plugins, and is kept or lost with that file.
func (r *reading) podSecurity(p program) {
	const keep = `keep that with pod_security { enforce = "privileged" }`
	if p.flags[flagfile.Admission] != "" {
		file, whyNot := flagFile([]program{p}, flagfile.Admission)
		if whyNot != "" || flagfile.Configures(file.Content, flagfile.PodSecurityPlugin) {
			if !r.file().HasFile(p.name, flagfile.Admission) {
				r.tell("without its file for admission plugins, the cluster enforces the Pod Security level %s",
					r.file().PodSecurity.Levels()["enforce"])
			}
			return
		}
	}
	r.cluster.PodSecurity.Enforce = "privileged"
	if r.file().PodSecurity.Enforce != "privileged" {
		r.lose("", "pod_security.enforce", keep, "namespaces without a Pod Security label admit every pod, and would refuse some")
	}
}
