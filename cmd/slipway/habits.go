package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// habit is what users of other tools type, and what does the same here.
type habit struct {
	under   string // the command that it is typed after; "" for any
	typed   string // words, or flags, with blanks between them; "" for any word, or none
	instead string
}

func habits() []habit {
	const byFile = "write the new version into the cluster file and run slipway apply. For a cluster made by hand: slipway upgrade plan"
	return []habit{
		{"slipway", "up create deploy install provision", "slipway apply -f cluster.hcl creates the cluster that the file describes, and makes every later change"},
		{"slipway", "get describe list ls ps nodes info cluster-info", "slipway kubectl runs kubectl on the cluster, such as slipway kubectl get nodes. slipway status shows what is wrong with it"},
		{"slipway", "delete down remove rm teardown uninstall", "slipway destroy -f cluster.hcl removes the whole cluster. To remove a node, delete its block from the cluster file and run slipway apply"},
		{"slipway", "add scale", "write a block for each new node into the cluster file and run slipway apply"},
		{"slipway", "diff preview show", "slipway plan -f cluster.hcl shows what apply would change"},
		{"slipway", "check lint", "slipway validate -f cluster.hcl checks the file, and slipway plan the machines"},
		{"slipway", "format", "slipway fmt aligns cluster files"},
		{"slipway", "config", "slipway kubeconfig prints the administrator's kubeconfig"},
		{"slipway", "backup snapshot", "slipway etcd backup saves an archive from which slipway restore restores the cluster"},
		{"slipway", "import adopt", "slipway export writes the cluster file of a running cluster, with which slipway apply can manage it"},
		{"slipway", "drain cordon uncordon logs exec", "slipway kubectl does this"},
		{"slipway upgrade", "", byFile},
		{"slipway upgrade", "-f --file", byFile},
		{"slipway join", "", "slipway join-command, on a control plane, prints the whole command"},
		{"slipway etcd", "endpoint", "slipway etcd status shows the health of every member"},
		{"slipway etcd", "ls list", "slipway etcd members lists the members"},
		{"slipway token", "new generate", "slipway token create"},
		{"slipway token", "rm remove revoke", "slipway token delete"},
		{"slipway lab", "create", "slipway lab up"},
		{"slipway lab", "stop", "slipway lab kill"},
		{"slipway lab", "ssh", "slipway lab exec, or ssh -F build/lab/ssh_config"},
		{"slipway lab", "delete destroy rm", "slipway lab down"},
		{"", "--auto-approve --assume-yes", "--yes goes on without asking"},
		{"", "--dry-run", "slipway plan shows what apply would change, and changes nothing"},
		{"", "--verbose --debug -v", "--log FILE writes down every event, and every command that ran on a machine"},
		{"", "--json", "type -o json"},
		{"", "--config --filename", "the cluster's file is given with -f"},
		{"", "--target", "plan and apply always concern the whole cluster"},
		{"", "--wait", "slipway waits until everything is ready, --timeout says how long"},
		{"", "--kubernetes-version --version", "the version stands in the cluster file: kubernetes = \"…\""},
	}
}

// insteadOf is what to do where someone typed a word or flag after cmd that it does not have; "" where nothing is known.
func insteadOf(cmd *cobra.Command, typed string) string {
	for _, h := range habits() {
		words := strings.Fields(h.typed)
		word := len(words) == 0 && !strings.HasPrefix(typed, "-")
		if (h.under == "" || h.under == cmd.CommandPath()) && (word || slices.Contains(words, typed)) {
			return h.instead
		}
	}
	return ""
}
