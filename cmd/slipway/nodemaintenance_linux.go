package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/maintenance"
)

func newNodeStartJob() *cobra.Command {
	return nodeVerb("start-job", "Start a command", "a job", func(cmd *cobra.Command, j node.JobRequest) error {
		return maintenance.StartJob(cmd.Context(), toldMachine(), j)
	})
}

func newNodeMaintenance() *cobra.Command {
	return nodeQuestion("maintenance", "Print the boot ID and the status of a job", "an ask", maintenance.Status)
}

// newNodeReboot is not named "reboot": people would take that for a command that drains a node first.
func newNodeReboot() *cobra.Command {
	return nodeVerb("end-boot", "Reboot or power off", "a boot", func(cmd *cobra.Command, r node.RebootRequest) error {
		return maintenance.Reboot(cmd.Context(), toldMachine(), r)
	})
}
