package harness

import (
	"fmt"
	"os"
	"os/exec"
)

// Uploaded is how many bytes this computer has sent to the lab. What machines send each other does not count.
func (c *Cluster) Uploaded() int64 { return c.lineBytes("tx_bytes") }

// Downloaded is how many bytes this computer has got from the lab.
func (c *Cluster) Downloaded() int64 { return c.lineBytes("rx_bytes") }

func (c *Cluster) lineBytes(counter string) (n int64) {
	text, err := os.ReadFile("/sys/class/net/lab-" + c.Name + "/statistics/" + counter)
	if _, unread := fmt.Sscan(string(text), &n); unread != nil {
		c.T.Fatal(err, unread)
	}
	return n
}

func (c *Cluster) OnHost(args ...string) {
	c.T.Helper()
	if said, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		c.T.Fatalf("%s: %v\n%s", args, err, said)
	}
}
