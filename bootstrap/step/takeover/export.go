package takeover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/kubeadm"
)

// Export returns a cluster file for the kubeadm cluster that the kubeconfig file at the given path leads to. Comments
// in it say what a takeover would change. If Slipway cannot take over the cluster, the error lists all reasons.
func Export(ctx context.Context, kubeconfig string) ([]byte, error) {
	client, err := kube.ConnectWithKubeconfig(kubeconfig)
	if err != nil {
		return nil, err
	}
	found, err := kubeadm.Read(ctx, client)
	if err != nil {
		return nil, err
	}
	ours, err := client.ManagedNodes(ctx)
	if err != nil {
		return nil, err
	}
	switch {
	case len(ours) > 0:
		return nil, errors.New("this cluster is Slipway's already: use the file that it was applied with, " +
			"or slipway export without --kubeconfig on one of its control planes")
	case found == nil:
		return nil, fmt.Errorf("this cluster was made neither by Slipway nor by kubeadm: "+
			"it has no ConfigMap kube-system/%s", kubeadm.ConfigName)
	}
	c, findings := found.Convert()
	if err := kubeadm.Refused(findings); err != nil {
		return nil, err
	}
	text := append(preamble(c, findings), config.Write(c)...)
	if _, err := config.ReadStored("the file", config.Write(withoutAuthorities(c)), config.LoadOptions{}); err != nil {
		// without its remedy, which does not apply here
		return nil, errors.New("the cluster is one that Slipway's file cannot say: " + err.Error())
	}
	return text, nil
}

// withoutAuthorities returns c without the certificate authorities of login providers: their files are still on the
// control planes.
func withoutAuthorities(c *config.Cluster) *config.Cluster {
	out := *c
	out.OIDC = slices.Clone(c.OIDC)
	for i := range out.OIDC {
		out.OIDC[i].CA = ""
	}
	return &out
}

// preamble is the comment at the head of the file: what to do with it, and what will change.
func preamble(c *config.Cluster, findings []kubeadm.Finding) []byte {
	var out bytes.Buffer
	fmt.Fprintf(&out, "# The cluster %q that kubeadm made, of Kubernetes %s, written by slipway export.\n", c.Name,
		c.Kubernetes)
	fmt.Fprintf(&out, "# It can be taken over with a bundle of that version, or of a later patch release of %s.\n",
		kubeversion.MinorOf(c.Kubernetes))
	out.WriteString("# Complete the ssh block, then let slipway plan -f FILE --take-over show what would change on " +
		"which machine.\n")
	if len(findings) > 0 {
		out.WriteString("#\n# With Slipway these become otherwise than they are:\n")
	}
	for _, f := range findings {
		out.WriteString("# - " + sanitize.Line(f.What) + "\n")
	}
	out.WriteString("\n")
	return out.Bytes()
}
