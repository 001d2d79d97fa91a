//go:build torture || bench

package test

import (
	"fmt"
	"os"
	"os/exec"
)

// uploaded is how many bytes this computer has sent to the lab. What machines send each other does not count.
func (c *cluster) uploaded() (n int64) {
	text, err := os.ReadFile("/sys/class/net/lab-" + c.name + "/statistics/tx_bytes")
	if _, unread := fmt.Sscan(string(text), &n); unread != nil {
		c.t.Fatal(err, unread)
	}
	return n
}

func (c *cluster) onHost(args ...string) {
	c.t.Helper()
	if said, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		c.t.Fatalf("%s: %v\n%s", args, err, said)
	}
}
