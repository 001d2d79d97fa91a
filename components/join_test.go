package components

import "testing"

// TestJoining shows what opens a cluster for joining, and what the approver of certificates is told. distro/kube/approver's tests read the
// latter.
func TestJoining(t *testing.T) {
	in := load(t, "vip")
	objects, err := in.JoinObjects()
	if err != nil {
		t.Fatal(err)
	}
	golden(t, "vip/joining.txt", in.hide()(yamlOf(t, objects)))
	declaration, err := DeclarationData(in.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	golden(t, "vip/approver.json", declaration[approverKey])
}
