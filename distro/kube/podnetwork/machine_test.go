package podnetwork

import (
	"flag"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestExternalInterface(t *testing.T) {
	if iface, err := externalInterface(netip.MustParseAddr("127.0.0.1")); err != nil || iface.Name != "lo" || iface.MTU == 0 {
		t.Errorf("got %+v, %v", iface, err)
	}
	if _, err := externalInterface(netip.MustParseAddr("203.0.113.77")); err == nil {
		t.Error("found an address that this machine lacks")
	}
}

func TestBridgedTraffic(t *testing.T) {
	dir := t.TempDir()
	for text, problem := range map[string]string{"1\n": "", "0\n": "set it to 1"} {
		path := filepath.Join(dir, strings.TrimSpace(text))
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := checkBridgedTraffic(path); (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) {
			t.Errorf("%q: %v", text, err)
		}
	}
	if err := checkBridgedTraffic(filepath.Join(dir, "none")); err == nil || !strings.Contains(err.Error(), "br_netfilter") {
		t.Errorf("missing: %v", err)
	}
}

func TestReadPrevious(t *testing.T) {
	path := filepath.Join(t.TempDir(), "subnet.env")
	text := "FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUBNET=10.244.3.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=true\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	was := readPrevious(path)
	if was.network.String() != "10.244.0.0/16" || was.subnet.String() != "10.244.3.0/24" {
		t.Errorf("got %v and %v", was.network, was.subnet)
	}
	if was := readPrevious(path + "-none"); was != (previous{}) {
		t.Errorf("without a file: %v", was)
	}
}

func TestParse(t *testing.T) {
	t.Setenv("NODE_NAME", "")
	for args, problem := range map[string]string{
		"--node-name w-1 --node-ip 10.0.0.21":       "",
		"--node-ip 10.0.0.21":                       "--node-name",
		"--node-name w-1":                           "--node-ip",
		"--node-name w-1 --node-ip 10.0.0.21 extra": "unexpected argument",
	} {
		flags := flag.NewFlagSet("", flag.ContinueOnError)
		flags.SetOutput(io.Discard)
		_, err := parse(flags, strings.Fields(args))
		if (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) {
			t.Errorf("%s: %v", args, err)
		}
	}
}
