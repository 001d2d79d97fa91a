package fleet

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config"
)

func TestSSHOptions(t *testing.T) {
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("hunter2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := config.Node{Name: "w-1", Role: config.Worker, Address: netip.MustParseAddr("10.0.0.21")}
	n.SSH = config.SSH{User: "debian", Port: 2222, PrivateKey: "/k", KnownHosts: "/h", Timeout: time.Second, SudoPasswordFile: password,
		Bastions: []config.Bastion{{Address: "gate", Port: 22, User: "jump", PrivateKey: "/j"}}}
	o, err := sshOptions(n)
	if err != nil || o.Name != "w-1" || o.Address != "10.0.0.21" || o.Port != 2222 || o.User != "debian" || o.PrivateKey != "/k" ||
		o.KnownHosts != "/h" || o.Timeout != time.Second || len(o.Bastions) != 1 || o.Bastions[0].User != "jump" || !strings.HasPrefix(string(o.SudoPassword), "hunter2") {
		t.Errorf("%s@%s:%d, %d bastions, %v", o.User, o.Address, o.Port, len(o.Bastions), err)
	}
	n.SSHAddress, n.SSH.SudoPasswordFile = "192.0.2.1", ""
	if o, err := sshOptions(n); err != nil || o.Address != "192.0.2.1" || o.SudoPassword != nil {
		t.Errorf("%s, %v", o.Address, err)
	}
	n.SSHAddress = "from-the-record"
	if o := sshRoute(n); o.Alias != "" || o.IP != n.Address {
		t.Errorf("alias %q, IP %s", o.Alias, o.IP)
	}
	n.SSH.SudoPasswordFile = password + "-gone"
	if _, err := sshOptions(n); err == nil || !strings.Contains(err.Error(), password+"-gone") {
		t.Errorf("%v", err)
	}
}
