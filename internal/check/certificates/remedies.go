package certificates

import (
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// Remedies chooses the commands that fit the way in which a cluster is managed. The zero value is for a cluster file
// with the default name.
type Remedies struct {
	File    string // the cluster file
	ByHand  bool   // slipway init and join made the cluster, and it has no file
	Kubeadm bool   // kubeadm manages the machine
}

func (r Remedies) command(args string) string {
	if r.ByHand || r.File == "" {
		return "slipway " + args
	}
	return "slipway " + args + " -f " + r.File
}

// renew returns the remedy for a leaf certificate that is overdue or has expired.
func (r Remedies) renew(c node.Certificate, expired bool) string {
	switch kubelet := c.RenewedBy == node.RenewedByKubelet; {
	case kubelet && !expired:
		return "journalctl -u kubelet on the machine, and kubectl get csr, show why; " + r.renewNow()
	case r.Kubeadm:
		return "kubeadm certs renew all, and restart the static pods; that does not renew the kubelet's certificates"
	case r.ByHand && kubelet:
		return "kubectl delete node NAME and slipway join-command on a control plane, then the printed command on the machine"
	case c.RenewedBy == node.RenewedByOperator: // this installs the renewal, too
		return r.repair()
	case r.ByHand:
		return "on the machine: slipway certs renew"
	case expired:
		return r.command("apply")
	}
	return r.command("certs renew") + "; systemctl status slipway-renew.timer on the machine shows whether the timer runs"
}

func (r Remedies) renewNow() string {
	if r.Kubeadm || r.ByHand {
		return "the kubelet keeps trying"
	}
	return "to renew it now: " + r.command("certs renew")
}

// extend returns the remedy for a CA that ends soon or has ended.
func (r Remedies) extend(ca node.Certificate, rotating bool) string {
	switch {
	case r.Kubeadm:
		return "kubeadm cannot extend a CA; after slipway apply --take-over, slipway certs extend can"
	case rotating:
		return "finish the rotation first; if this CA is not part of it, then: " + r.command("certs extend")
	case ca.Subject != ca.Issuer && slices.Contains(pki.Keys(), pki.Key(ca.Name)): // the machine chooses the name
		return "have its issuer sign it again, and run " + r.command("certs extend --signed FILE") +
			"; or replace it: " + r.command("certs rotate "+ca.Name)
	case r.ByHand:
		return "on every machine, control planes first: slipway certs extend"
	}
	return r.command("certs extend")
}

// repair returns the remedy for a damaged file.
func (r Remedies) repair() string {
	switch {
	case r.Kubeadm:
		return "restore the file from a backup"
	case r.ByHand:
		return "slipway join on the machine, as it was made (init, while it is the only control plane)"
	}
	return r.command("apply")
}

// reloadRemedy returns the remedy for a port that serves another certificate than its file has.
func reloadRemedy(port uint16) string {
	if port == layout.KubeletPort {
		return "if that lasts for more than a minute, on the machine: systemctl restart kubelet"
	}
	return fmt.Sprintf("if that lasts for more than a minute, restart the program that this names on the machine: "+
		"ss -ltnp sport = :%d", port)
}
