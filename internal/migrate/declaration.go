package migrate

import (
	"regexp"
	"strings"
)

// Declaration returns a stored cluster file in today's words. It also writes out each setting whose default has changed,
// so that the text still describes the same cluster.
//
// The text is untrusted, and is not parsed here. Every version has written one setting on a line, and indented it.
func Declaration(text []byte) []byte {
	d := declaration(text)
	if !d.isEarly() {
		return text
	}
	d = d.replace("", `(?m)^( +)for( +=)`, `$1"for"$2`) // as the first key of a map, it would begin a loop
	d = d.replace("network", `(?m)^(  plugin +=) "flannel"$`, `$1 "slipway"`)
	d = d.replace("network", `(?m)^(  (?:plugin|proxy|pods) +=) "none"$`, `$1 false`)
	d = d.replace("cloud", `(?m)^  provider += "none"$`, `  enabled = false`)
	d = d.replace("drill", `"node-loss"`, `"partition"`)
	d = d.replace("drill", `"etcd-restore"`, `"restore"`)
	d = d.replace("drill", `"machine-loss"`, `"power-loss"`)
	d = d.replace("drill", `"(rotate|maintain|overload)"(, )?`, ``)

	if d.block("cloud") == "" { // older than the cloud controller, the local volumes and the enforcer of policies
		d = d.withDefault("cloud", "enabled", "false")
		d = d.withDefault("volumes", "enabled", "false")
		d = d.withDefault("network", "policies", "false")
	}
	d = d.withDefault("network", "external_ips", "true")
	d = d.withDefault("kubelet", "reserve", "false")
	if !strings.Contains(d.block(`component "kube-apiserver"`), "admission-control-config-file") {
		d = d.withDefault("pod_security", "enforce", `"privileged"`)
	}
	return []byte(d)
}

// declaration is the text of a stored cluster file.
type declaration string

var (
	earlyPlugin = regexp.MustCompile(`(?m)^  plugin += "(flannel|none)"$`)
	anyPlugin   = regexp.MustCompile(`(?m)^  plugin +=`)
	anyBackend  = regexp.MustCompile(`(?m)^  backend +=`)
)

// isEarly reports whether a version before 1.0 has written d. Declarations have no number, so their words tell.
func (d declaration) isEarly() bool {
	network := d.block("network")
	predatesPlugins := anyBackend.MatchString(network) && !anyPlugin.MatchString(network) && d.block("cloud") == ""
	return earlyPlugin.MatchString(network) || predatesPlugins
}

// block returns the first top-level block with that head, or "". The head "" stands for the whole text.
func (d declaration) block(head string) string {
	if head == "" {
		return string(d)
	}
	return regexp.MustCompile(`(?ms)^` + regexp.QuoteMeta(head) + ` \{$.*?^\}$`).FindString(string(d))
}

// replace replaces the matches of pattern in a block.
func (d declaration) replace(head, pattern, with string) declaration {
	block := d.block(head)
	return declaration(strings.Replace(string(d), block, regexp.MustCompile(pattern).ReplaceAllString(block, with), 1))
}

// withDefault sets an attribute unless the block has it. It adds a missing block.
func (d declaration) withDefault(head, name, value string) declaration {
	if d.block(head) == "" {
		d += declaration("\n" + head + " {\n}\n")
	}
	if regexp.MustCompile(`(?m)^  ` + name + ` +=`).MatchString(d.block(head)) {
		return d
	}
	return d.replace(head, `\}$`, "  "+name+" = "+value+"\n}")
}
