package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/step/charts"
	"github.com/slipway/slipway/bootstrap/step/manifests"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
)

func newValidate() *cobra.Command {
	flags := clusterFlags{noSSHFiles: true}
	cmd := &cobra.Command{
		Use:   "validate",
		Short: "Check the cluster file, without machines",
		Long: `Validate reads the cluster file and its manifests as apply does, and shows their mistakes. It
runs no program, connects to nothing, and needs neither SSH keys nor the bundle. So only plan renders
charts, and lets the kubelet and kube-proxy check the values of their settings. Exit code 3 means that
a file is wrong.`,
		Example: "  slipway validate -f cluster.hcl",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			refused, err := preflight.RefusedFlags(c)
			if err != nil {
				return err
			}
			if err := c.Refuse(refused...); err != nil {
				return err
			}
			objects, err := manifests.Read(c)
			if err != nil {
				return err
			}
			if err := charts.Validate(c); err != nil {
				return err
			}
			found := validated{flags.file, c.Name, c.Kubernetes, map[config.Role]int{}, len(objects)}
			for _, n := range c.Nodes {
				found.Nodes[n.Role]++
			}
			return o.Value(found, found.print)
		},
	}
	flags.addFile(cmd)
	return cmd
}

// validated is what a cluster file without mistakes declares.
type validated struct {
	File       string              `json:"file"`
	Cluster    string              `json:"cluster"`
	Kubernetes string              `json:"kubernetes"`
	Nodes      map[config.Role]int `json:"nodes"`             // by role
	Objects    int                 `json:"objects,omitempty"` // in manifests
}

func (v validated) print(w io.Writer) error {
	objects := ""
	if v.Objects > 0 {
		objects = fmt.Sprintf(", objects in manifests: %d", v.Objects)
	}
	_, err := fmt.Fprintf(w, "%s is valid: cluster %s, Kubernetes %s, control planes: %d, workers: %d%s\n",
		v.File, v.Cluster, v.Kubernetes, v.Nodes[config.ControlPlane], v.Nodes[config.Worker], objects)
	return err
}
