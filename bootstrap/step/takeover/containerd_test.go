package takeover

import "testing"

func TestOtherCNIDirectory(t *testing.T) {
	for config, want := range map[string]string{
		"bin_dir = ''\nbin_dirs = ['/opt/cni/bin/']\nconf_dir = \"/etc/cni/net.d\" # not '/x'\nconf_template = ''\nroot = '/y'": "",
		`# bin_dir = "/usr/lib/cni"`:                    "",
		`  bin_dir = "/usr/lib/cni"`:                    "/usr/lib/cni",
		"bin_dirs = [\n'/opt/cni/bin',\n'/srv/cni',\n]": "/srv/cni",
		`conf_dir = "/etc/cni/multus"`:                  "/etc/cni/multus",
	} {
		c, err := readContainerd([]byte("[plugins.'io.containerd.cri.v1.runtime'.cni]\n" + config))
		if got := c.otherCNIDirectory(); got != want || err != nil {
			t.Errorf("%s: %q, %v, want %q", config, got, err, want)
		}
	}
}
