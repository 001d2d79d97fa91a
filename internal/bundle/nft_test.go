package bundle

import (
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/needtest"
)

// everyKindOfSet has the sets and maps of fail2ban, firewalls, kube-proxy and portmap. TABLE stands for a family and a name.
const everyKindOfSet = `
add table TABLE
add set TABLE addresses { type ipv4_addr; elements = { 192.0.2.1 }; }
add set TABLE ranges { type ipv4_addr; flags interval; auto-merge; elements = { 198.51.100.0/24 }; }
add set TABLE interfaces { type ifname; elements = { "eth0" }; }
add set TABLE recent { type ipv4_addr; flags dynamic,timeout; timeout 1m; counter; }
add set TABLE ports { type ipv4_addr . inet_proto . inet_service; elements = { 192.0.2.1 . tcp . 22 }; }
add set TABLE described { typeof ip saddr . tcp dport; }
add map TABLE verdicts { type ipv4_addr . inet_service : verdict; }
add map TABLE targets { type inet_service : ipv4_addr . inet_service; }
add chain TABLE in { type filter hook input priority -1; }
add rule TABLE in tcp dport { 22, 80 } ip saddr @addresses reject
`

// checkNftBesideOthers runs the nft of the image at root beside the real ones of Debian 12 and 13, in a new network namespace.
func checkNftBesideOthers(t *testing.T, root string) {
	trixie := t.TempDir()
	unpack := exec.Command("mmdebstrap", "--variant=extract", "--include=nftables", "trixie", trixie)
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("unpack Debian 13's nft: %v: %s", err, out)
	}
	const script = `
		write() { $2 "$(echo "$SETS" | sed "s/TABLE/$1/")"; }
		write "ip kube-proxy" "$OURS"
		$DEBIAN12 list ruleset >/dev/null
		write "ip firewall" "$DEBIAN12"
		write "inet f2b-table" "$DEBIAN13"
		write "ip blocked" "$DEBIAN13"
		write "ip kube-proxy" "$OURS"
		$OURS delete element ip kube-proxy addresses { 192.0.2.1 }
		$OURS --json list sets ip >/dev/null
		$OURS --json list table ip kube-proxy >/dev/null
		$DEBIAN13 list ruleset >/dev/null
		$OURS list ruleset`
	loader := filepath.Join("/usr/lib", arch.Triplet(runtime.GOARCH), arch.Loader(runtime.GOARCH))
	cmd := exec.Command("unshare", "--net", "sh", "-evc", script)
	cmd.Env = append(cmd.Environ(), "SETS="+everyKindOfSet, "DEBIAN13=chroot "+trixie+" "+loader+" /usr/sbin/nft",
		"OURS="+filepath.Join(root, "usr/sbin/nft"), "DEBIAN12="+needtest.Program(t, "nft", "nftables"))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if got := strings.Count(string(out), "\t\telements = { 192.0.2.1 . tcp . 22 }"); got != 4 {
		t.Errorf("the image's nft lists the element in %d tables, want 4:\n%s", got, out)
	}
}
