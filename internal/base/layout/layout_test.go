package layout

import (
	"os"
	"regexp"
	"testing"
)

// TestOperationLeaseMatchesDistro checks that the cloud controller watches the Lease that Slipway holds. Otherwise it
// could switch off a machine during an upgrade. Its constant is in another module and is not exported.
func TestOperationLeaseMatchesDistro(t *testing.T) {
	const file = "../../../distro/kube/cloud/fence.go"
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`\boperationLease\s*= "` + OperationLease + `"`).Match(source) {
		t.Errorf("%s does not declare operationLease = %q", file, OperationLease)
	}
}
