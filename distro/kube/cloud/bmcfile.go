package cloud

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"

	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/bmc"
)

// bmcFile lies on the control plane's disk, so that no password of a BMC is in etcd or in a backup. A restored copy of a cluster has none.
type bmcFile struct {
	path string
	text []byte // as it was last read
}

// loadBMCs follows the file. Nothing is known of a BMC whose settings have changed. Without a readable file there are no BMCs.
func (c *machineLoss) loadBMCs() {
	text, err := os.ReadFile(c.file.path)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = []byte("{}"), nil
	}
	if err == nil && bytes.Equal(text, c.file.text) {
		return
	}
	var declared struct{ BMCs map[string]bmc.BMC }
	if err == nil {
		err = json.Unmarshal(text, &declared)
	}
	before := c.machines
	c.file.text, c.machines = text, map[string]*machine{}
	if err != nil {
		klog.ErrorS(err, "no BMC is used until slipway apply has written the file again", "file", c.file.path)
		return
	}
	for name, b := range declared.BMCs {
		if m := before[name]; m != nil && m.bmc == b {
			c.machines[name] = m
		} else {
			c.machines[name] = &machine{bmc: b}
		}
	}
}
