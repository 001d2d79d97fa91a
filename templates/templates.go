// Package templates holds the text files that Slipway writes on machines where no typed form exists:
// systemd units, and the settings of containerd, HAProxy, keepalived and CoreDNS.
//
// Whatever a template prints is escaped as one word of the file's format, so a template writes no quotes around a value.
// A list of strings becomes several words. Where a format has other kinds of places, the template names the kind:
//
//	Environment={{ . | environment }}   an assignment in a unit
//	Description={{ . | setting }}       the whole value of a unit's setting that takes no quotes
//	[runtimes.{{ . | key }}]            a key in TOML
package templates

import (
	"bytes"
	"embed"
	"fmt"
	"strings"
	"text/template"
	"text/template/parse"
)

//go:embed files
var files embed.FS

// Render executes the embedded template files/name with data, and returns the text. A key that data lacks is an error,
// so that a renamed field cannot leave a gap in a node's configuration. So is a value that the format cannot hold.
func Render(name string, data any) ([]byte, error) {
	t, err := load(name)
	if err != nil {
		return nil, fmt.Errorf("template %s: %w", name, err)
	}
	var out bytes.Buffer
	if err := t.Execute(&out, data); err != nil {
		return nil, fmt.Errorf("template %s: %w", name, err)
	}
	return out.Bytes(), nil
}

// load parses a template, and makes it escape all that it prints.
func load(name string) (*template.Template, error) {
	t, err := template.New(name).Option("missingkey=error").Funcs(template.FuncMap{
		"escape": formatOf(name).escape, "environment": unitEnvironment, "setting": unitSetting, "key": tomlKey,
		"fields": strings.Fields,
	}).ParseFS(files, "files/"+name)
	if err != nil {
		return nil, err
	}
	for _, part := range t.Templates() {
		addEscape(part.Root)
	}
	return t, nil
}

// addEscape appends the function escape to each pipeline in list that prints its result.
func addEscape(list *parse.ListNode) {
	if list == nil {
		return
	}
	for _, n := range list.Nodes {
		var branch parse.BranchNode
		switch n := n.(type) {
		case *parse.ActionNode:
			if len(n.Pipe.Decl) == 0 {
				escape := parse.NewIdentifier("escape").SetPos(n.Pos)
				n.Pipe.Cmds = append(n.Pipe.Cmds, &parse.CommandNode{NodeType: parse.NodeCommand, Pos: n.Pos, Args: []parse.Node{escape}})
			}
		case *parse.IfNode:
			branch = n.BranchNode
		case *parse.RangeNode:
			branch = n.BranchNode
		case *parse.WithNode:
			branch = n.BranchNode
		}
		addEscape(branch.List)
		addEscape(branch.ElseList)
	}
}
