//go:build torture

package test

import (
	"fmt"
	"time"
)

// volumesKeepData cuts the power of all machines at once. Every pod then finds its own notes. When the volumes are erased, so are their directories.
func (c *cluster) volumesKeepData(all []string) {
	t := c.t
	c.takeNotes()
	c.lab("kill", all...)
	c.lab("start", all...)
	c.becomesReady(all...)
	c.keepsNotes(2)

	c.kubectl("delete", "statefulset", "notes")
	c.kubectl("delete", "pvc", "-l", "app=notes")
	c.eraseDeletedVolumes()
	eventually(t, 2*time.Minute, "no volume to be left", func() error {
		for _, m := range all {
			if left := c.exec(m, "ls", "/var/lib/volumes"); left != "" {
				return fmt.Errorf("%s has %s", m, left)
			}
		}
		return nil
	})
}
