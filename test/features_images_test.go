//go:build torture

package test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
)

// imagesWithoutRegistry brings an image from a file to one node, and then with the bundle to all, and takes it away again.
func (c *cluster) imagesWithoutRegistry(file string, nodes []string) {
	t := c.t
	const ref = "example.com/team/app:1"
	own := "slipway.local/pause:" + c.imageTag("pause")
	c.exec("w-1", "sh", "-ec", "ctr -n k8s.io images tag "+own+" "+ref+"; ctr -n k8s.io images export --local /root/app.tar "+ref+"; ctr -n k8s.io images rm "+ref)
	saved := filepath.Join(c.dir, "app.tar")
	c.copyFile(c.inside("w-1", "/root/app.tar"), saved)
	c.exec("w-1", "rm", "/root/app.tar")
	holders := func() (who []string) {
		for _, m := range nodes {
			if strings.Contains(c.exec(m, "ctr", "-n", "k8s.io", "images", "ls", "-q"), ref) {
				who = append(who, m)
			}
		}
		return who
	}

	c.must("image", "load", saved, "-f", file, "--node", "w-2")
	c.must("image", "load", saved, "-f", file, "--node", "w-2") // again
	if who := holders(); len(who) != 1 || who[0] != "w-2" {
		t.Errorf("loaded into w-2, it is on %v", who)
	}
	if said := c.exec("w-2", "crictl", "inspecti", ref); !strings.Contains(said, `"pinned": true`) {
		t.Errorf("the kubelet may delete it:\n%s", said)
	}
	c.want(0, "plan", "-f", file)
	c.must("apply", "-f", file) // which leaves it alone
	if said := c.must("image", "list", "-f", file); !strings.Contains(said, ref) || !strings.Contains(said, own) {
		t.Errorf("the list lacks an image:\n%s", said)
	}
	c.says(c.run("image", "remove", own, "-f", file, "--node", "w-2", "--yes"), 1, "from the cluster's bundle")
	c.says(c.run("image", "remove", ref, "-f", file), 3, ref+" is deleted on ", "nothing was changed")
	c.must("image", "remove", ref, "-f", file, "--yes")
	if who := holders(); len(who) > 0 {
		t.Errorf("removed, it is on %v", who)
	}

	richer := filepath.Join(c.dir, "richer.bundle")
	c.copyFile(c.bundle(), richer)
	c.must("bundle", "add-image", richer, saved)
	c.must("bundle", "verify", richer)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(strings.Replace(string(text), c.bundle(), richer, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	if said := c.want(2, "plan", "-f", file); !strings.Contains(said, "app:1") {
		t.Errorf("the plan does not speak of the image:\n%s", said)
	}
	c.must("apply", "-f", file)
	c.want(0, "plan", "-f", file)
	if who := holders(); len(who) != len(nodes) {
		t.Errorf("added to the bundle, it is on %v", who)
	}
	c.write(oneControlPlane())
	c.must("apply", "-f", file)
	if who := holders(); len(who) > 0 {
		t.Errorf("no longer in the bundle, it is on %v", who)
	}
}

// copyFile copies a file of this host.
func (c *cluster) copyFile(from, to string) {
	c.t.Helper()
	in, err := os.Open(from)
	if err != nil {
		c.t.Fatal(err)
	}
	defer in.Close()
	out, err := os.Create(to)
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := io.Copy(out, in); err != nil {
		c.t.Fatal(err)
	}
	if err := out.Close(); err != nil {
		c.t.Fatal(err)
	}
}
