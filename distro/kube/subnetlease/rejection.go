package subnetlease

// Rejection is a claim that flannel ignores.
type Rejection struct {
	Node   string
	Reason string // one line; text from the Node is quoted and cut short
	Remedy string
}

func (r Rejection) String() string {
	return "flannel ignores the lease of node " + r.Node + ": " + r.Reason
}

const distrust = "if that happens again, the machine may be compromised: remove it from the cluster"

// reregisterRemedy is for a wrong range. The podCIDR of a Node cannot be changed.
func reregisterRemedy(node string) string {
	return "kubectl delete node " + node + "; then reboot the machine, which registers again and gets a free range; " + distrust
}

func outsideRemedy(node string) string {
	return "act now, since a podCIDR outside the pod range ends the controller managers at their next start: " + reregisterRemedy(node)
}

// reannounceRemedy is for wrong annotations. flannel writes them when it starts.
func reannounceRemedy(node string) string {
	return "kubectl -n kube-system delete pod -l k8s-app=flannel --field-selector spec.nodeName=" + node + "; " + distrust
}

const sharedMACRemedy = "one of the two machines has copied the other's MAC and may be compromised; " +
	"restart flannel, which announces MACs that cannot be taken: kubectl -n kube-system rollout restart daemonset flannel"
