package main

import (
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/local/upgrade"
	"github.com/slipway/slipway/internal/check/certificates"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/ui"
)

// extendHereFlags are the flags of slipway certs extend that count only without a cluster file.
type extendHereFlags struct {
	lifetime time.Duration // 0 for the declared one
	bundle   string
}

func (f *extendHereFlags) add(cmd *cobra.Command) {
	durationVar(cmd.Flags(), &f.lifetime, "lifetime", 0, "without a cluster file: how long the CAs last from now (default: ca_lifetime)")
	cmd.Flags().StringVar(&f.bundle, "bundle", "",
		"without a cluster file: bundle of the version that runs (default: found beside the program, in . or in ./build)")
}

// extendHere is slipway certs extend on the machine here of the cluster c, which was made by hand.
func extendHere(
	cmd *cobra.Command, o *ui.Output, flags *clusterFlags, c *config.Cluster, here config.Node, own extendHereFlags, signed []byte,
) (err error) {
	lifetime, bundle := own.lifetime, own.bundle
	klog.SetLogger(klog.Logger{}) // client-go's elections write to stderr otherwise
	if lifetime != 0 && (lifetime < 10*time.Minute || lifetime > 100*365*24*time.Hour) {
		return wrongFlags(fmt.Errorf("--lifetime is %s: expected between 10m and 36500d", lifetime))
	}
	c.TrustedBundles = flags.trusted.plus(c.TrustedBundles)
	if bundle != "" {
		if c.Bundle, err = filepath.Abs(bundle); err != nil {
			return err
		}
	}
	r := newRunner(cmd, o, c, here.Name, flags.timeout)
	r.nodes = []config.Node{here}
	p, err := operate(r, upgrade.Extend(lifetime, signed), nil)
	if err != nil {
		return err
	}
	return o.Text(func(w io.Writer) error {
		_, err := io.WriteString(w, describeExtension(here, p.Value))
		return err
	})
}

// describeExtension returns the lines that say what has happened on the machine here, and what to do next.
func describeExtension(here config.Node, e upgrade.Extended) string {
	text := "The CAs on " + here.Name + " are valid until " + e.Expires.UTC().Format(time.DateTime) + " UTC.\n"
	if !e.Changed {
		text = "No changes. " + text
	}
	switch {
	case e.NoAPI:
		return text + "No API server is ready yet. Run slipway certs extend on the other control planes, and then here again.\n"
	case here.Role != config.ControlPlane:
		return text
	case len(e.ControlPlanes)+len(e.Workers) == 0:
		text += "Every machine has them.\n"
	}
	if len(e.ControlPlanes) > 0 {
		text += "Run slipway certs extend on these control planes, one after the other: " + fleet.JoinWithAnd(e.ControlPlanes) + "\n"
	}
	if len(e.Workers) > 0 {
		text += "Run slipway certs extend on these workers: " + certificates.NameSome(e.Workers) + "\n"
	}
	if e.Signed {
		text += "Before the former end of the CAs, hand out new kubeconfigs, and restart pods that use the API.\n"
	}
	return text
}
