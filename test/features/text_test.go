//go:build torture

package features

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/templates"
	"github.com/slipway/slipway/test/harness"
)

// TestLoginsAndText checks that logins reach only the registries that ask for them, and that text reaches programs as it
// is written.
func TestLoginsAndText(t *testing.T) {
	const robot, tenant = "robot:" + registryPassword, "tenant:a-pull-secret"
	const flag = "a$$b$(HOME)$c=1"
	c := harness.NewCluster(t, "logins", "10.167.0", "cp-1=11")
	buildRegistry(c)
	tokens, tokensSaw := startRegistry(c, "5443", "-bearer", robot, tenant)
	basic, basicSaw := startRegistry(c, "5444", robot)
	stranger, strangerSaw := startRegistry(c, "5445", "somebody:else")
	plain, _ := startRegistry(c, "5447", "-cert=", robot)
	away := c.Net + ".1:5446" // nothing listens there
	machine := harness.NodeBlock("cp-1", "control-plane", "11") + fmt.Sprintf(`
load_balancer "vip" {}
proxy {
  https_proxy = "http://127.0.0.1:9"
  no_proxy    = ["fe80::1%%eth0", "%s.0/24"]
}
component "kube-scheduler" {
  flags = { vmodule = %q }
}
`, c.Net, flag)
	registries := func(login string) string {
		return fmt.Sprintf(`
registry %[1]q {
  ca      = "registry.pem"
  mirrors = ["https://%[3]s"]
  %[5]s
}
registry %[2]q {
  ca = "registry.pem"
  %[5]s
}
registry %[4]q {
  mirrors = ["https://%[1]s"]
}
registry %[6]q {
  mirrors           = ["http://%[6]s"]
  unencrypted_login = true
  %[5]s
}
`, tokens, basic, stranger, away, login, plain)
	}
	file := c.Write(machine + registries("user = \"robot\"\npassword_file = \"registry-password\""))
	pull := func(host string) string {
		return c.Exec("cp-1", "sh", "-c", "crictl pull "+host+"/team/app:1 2>&1 || true")
	}

	c.Step("apply", func(*testing.T) {
		c.Must("apply", "-f", file)
		c.Want(0, "plan", "-f", file)
		for host, transport := range map[string]string{tokens: "--skip-verify", basic: "--skip-verify", plain: "--plain-http"} {
			c.Exec("cp-1", "ctr", "-n", "k8s.io", "images", "push", "--local", transport, "--user", robot,
				host+"/team/app:1", "slipway.local/pause:"+c.ImageTag("pause"))
		}
	})
	c.Part("logins answer challenges", func(t *testing.T) {
		for what, host := range map[string]string{"tokens": tokens, "Basic": basic, "a mirror with a block": away, "plain HTTP": plain} {
			if said := pull(host); !strings.Contains(said, "Image is up to date") {
				t.Errorf("the pull with %s fails:\n%s", what, said)
			}
		}
		if saw := strangerSaw(); !strings.Contains(saw, "/team/app/") || strings.Contains(saw, "robot") {
			t.Errorf("the mirror without a block got these requests, want some, and none with a login:\n%s", saw)
		}
		if mode := strings.TrimSpace(c.Exec("cp-1", "stat", "-c", "%a", layout.RegistryLogins)); mode != "600" {
			t.Errorf("the logins have the mode %s, want 600", mode)
		}
		shown := c.Exec("cp-1", "sh", "-c", "crictl info; journalctl -u containerd")
		if strings.Contains(shown, registryPassword) || strings.Contains(shown, "cm9ib3Q6") { // robot:
			t.Error("crictl info or the journal shows the login")
		}
	})
	c.Part("a pull secret is used", func(t *testing.T) {
		user, password, _ := strings.Cut(tenant, ":")
		c.Kubectl("create", "secret", "docker-registry", "own", "--docker-server="+tokens, "--docker-username="+user, "--docker-password="+password)
		c.Kubectl("run", "app", "--image="+tokens+"/team/app:1", "--image-pull-policy=Always",
			`--overrides={"spec": {"imagePullSecrets": [{"name": "own"}]}}`)
		c.Kubectl("wait", "--for=condition=Ready", "--timeout=2m", "pod/app")
		c.Kubectl("delete", "pod/app")
		if saw := tokensSaw(); !strings.Contains(saw, tenant) {
			t.Errorf("the registry got these requests, want one with the pull secret:\n%s", saw)
		}
	})
	c.Part("text arrives as written", func(t *testing.T) {
		if got := c.Exec("cp-1", "sh", "-c", "cat /proc/$(systemctl show -P MainPID containerd)/environ"); !strings.Contains(got, ",fe80::1%eth0,") {
			t.Errorf("containerd has the environment %q, want the address with its zone", got)
		}
		if got := c.Exec("cp-1", "sh", "-c", "cat /proc/[0-9]*/cmdline 2>/dev/null || true"); !strings.Contains(got, "--vmodule="+flag+"\x00") {
			t.Errorf("the processes are %q, want one with --vmodule=%s", got, flag)
		}
		unitKeepsText(c, t)
	})
	c.Part("a login is taken away", func(t *testing.T) {
		c.Must("apply", "-f", c.Write(machine+registries("")))
		if said := pull(basic); !strings.Contains(said, "no basic auth credentials") {
			t.Errorf("a pull without a login gives %q, want a refusal. The registry got:\n%s", said, basicSaw())
		}
	})
}

// unitKeepsText has systemd start the kubelet's unit with a stand-in, which notes its arguments and a variable.
func unitKeepsText(c *harness.Cluster, t *testing.T) {
	const programs = "/opt/my 100% programs"
	args := []string{"", "a b", `"it's"`, `\n\`, "%h", "%%", "$PATH", "${PATH}", "$$", ";", "#x", "a\nExecStart=/bin/false", "\tgrün\u0085"}
	value := strings.Join(args, "")
	unit, err := templates.Render("kubelet.service", map[string]any{
		"Programs": programs, "Args": args, "Environment": []string{"TEXT=" + value}, "Mounts": nil, "Domain": "", "GlobalProxy": false,
	})
	if err != nil {
		t.Fatal(err)
	}
	c.Exec("cp-1", "mkdir", programs)
	script := "#!/bin/sh\nprintf '%s|' \"$TEXT\" \"$@\" >/opt/text\nexec sleep 600\n"
	for path, content := range map[string]string{programs + "/kubelet": script, "/etc/systemd/system/text.service": string(unit)} {
		if err := os.WriteFile(c.Inside("cp-1", path), []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	c.Exec("cp-1", "systemctl", "start", "text.service")
	want := value + "|" + strings.Join(args, "|") + "|--config=/var/lib/kubelet/config.yaml|"
	harness.Eventually(t, 20*time.Second, "the unit", func() error {
		if got := c.Exec("cp-1", "sh", "-c", "cat /opt/text || true"); got != want {
			return fmt.Errorf("the program got %q, want %q", got, want)
		}
		return nil
	})
}
