package podnetwork

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestChecksumOffloadEndsOnlyWithVmxnet3(t *testing.T) {
	ownNetwork(t)
	shell(t, "ip link add flannel.1 type vxlan id 1 dstport 8472")
	driver := t.TempDir()
	for _, step := range []struct{ file, want string }{{"bind", "on"}, {"0000:0b:00.0", "off"}} {
		if err := os.WriteFile(filepath.Join(driver, step.file), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := avoidChecksumOffload("flannel.1", filepath.Join(driver, filepath.Base(vmxnet3Cards))); err != nil {
			t.Fatal(err)
		}
		if got := shell(t, "ethtool --show-offload flannel.1"); !strings.Contains(got, "tx-checksum-ip-generic: "+step.want) {
			t.Errorf("with %s in the driver's folder, want the offload %s, got\n%s", step.file, step.want, got)
		}
	}
}
