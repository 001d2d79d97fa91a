package main

import (
	"cmp"
	"encoding/json"
	"os"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/plan"
)

func newPlan() *cobra.Command {
	var flags clusterFlags
	var out string
	var full, takeOver bool
	var dataLost, allowReuse []string
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Show what apply would change, per node and file",
		Long: `Plan checks every machine and shows what apply would change there. Exit code 0 means no changes, 2
means changes are pending. Secrets are shown as hashes. Plan changes nothing on a machine, except
that it leaves the slipway executable in /var/lib/slipway/bin. If somebody else has applied since
this state directory last did, plan says who and when, and what the file would undo.`,
		Example: `  slipway plan -f cluster.hcl
  slipway plan -f cluster.hcl --out friday.plan && slipway apply friday.plan`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			klog.SetLogger(klog.Logger{}) // client-go writes to stderr otherwise, about kinds that the API cannot tell
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			planned, err := dryRun(r, apply.Operation(apply.Options{
				TakeOver: takeOver, DataLost: dataLost, AllowReuse: allowReuse, Manifests: true, DryRun: true, SkipUnreachable: true,
			}))
			if err != nil {
				return err
			}
			p := planned.Changes
			leaves, err := planned.SealLeaves()
			if err != nil {
				return err
			}
			if out != "" {
				if err := writePlan(out, storedPlan{flags.file, flags.vars, flags.varFiles, takeOver, dataLost, allowReuse, leaves, p}); err != nil {
					return err
				}
			}
			if err := cmp.Or(r.out.Plan(p, full), planned.Incomplete()); err != nil || p.Empty() {
				return err
			}
			return quietExit(exit.Changes)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&out, "out", "", "also save the plan to a file, for apply FILE")
	takeOverFlag(cmd, &takeOver)
	flags.addKeysInMemory(cmd)
	allowReuseFlag(cmd, &allowReuse)
	dataLostFlag(cmd, &dataLost)
	flags.completeNames(cmd, "data-lost", controlPlanes)
	cmd.Flags().BoolVar(&full, "full", false, "show every change, also on fresh machines")
	return cmd
}

// breakLockFlag is what it takes to change a cluster that another operator has left half way.
func breakLockFlag(cmd *cobra.Command, into *bool) {
	cmd.Flags().BoolVar(into, "break-lock", false, "continue although another operator's restore, recovery or destroy is unfinished; use it only if nobody will ever finish that")
}

// takeOverFlag is what it takes to make a cluster Slipway's that others made: nobody does so by a mistyped address.
func takeOverFlag(cmd *cobra.Command, into *bool) {
	cmd.Flags().BoolVar(into, "take-over", false, "take over a cluster made by kubeadm, with all its data")
}

// dataLostFlag is how an operator confirms that a disk is lost: it may only be unmounted.
func dataLostFlag(cmd *cobra.Command, into *[]string) {
	cmd.Flags().StringArrayVar(into, "data-lost", nil, "name of a control plane whose etcd data is lost for good: replace its etcd member")
}

// allowReuseFlag is how an operator confirms that nobody else has the key of a worker's certificate.
func allowReuseFlag(cmd *cobra.Command, into *[]string) {
	cmd.Flags().StringArrayVar(into, "allow-reuse", nil,
		"name or address that a new node may get although a worker's certificate for it may still be valid")
}

// storedPlan is a plan with what is needed to make it again and compare.
type storedPlan struct {
	File       string            `json:"file"`
	Vars       map[string]string `json:"vars,omitempty"`
	VarFiles   []string          `json:"varFiles,omitempty"`
	TakeOver   bool              `json:"takeOver,omitempty"`
	DataLost   []string          `json:"dataLost,omitempty"`
	AllowReuse []string          `json:"allowReuse,omitempty"`
	Leaves     []byte            `json:"certificates,omitempty"` // encrypted with the cluster's keys
	Plan       *plan.Plan        `json:"plan"`
}

func writePlan(path string, s storedPlan) error {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return safefile.WriteSecret(path, append(text, '\n'), 0o600)
}

func readPlan(path string) (storedPlan, error) {
	var s storedPlan
	text, err := os.ReadFile(path)
	if err != nil {
		return s, exit.Wrap(usageError(err, "apply takes a plan that slipway plan --out has saved; the cluster's file is given with -f")).WithCode(exit.Input)
	}
	var outer struct{ Plan json.RawMessage }
	if json.Unmarshal(text, &outer) == nil {
		if err := format.Check(outer.Plan, "format", plan.FormatVersion); err != nil {
			return s, exit.Errorf(exit.Input, "%s %w: plan again", path, err)
		}
	}
	if err := json.Unmarshal(text, &s); err != nil || s.Plan == nil {
		return s, exit.Errorf(exit.Input, "%s is not a plan that slipway plan --out wrote", path)
	}
	return s, nil
}
