package proxyrules

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	nftablesRules = `for c in nat-prerouting nat-output nat-postrouting services masquerading; do
		echo "table ip kube-proxy { chain $c { counter; }; }"; done | nft -f -`
	iptablesRules = `printf '%s\n' '*nat' ':KUBE-SERVICES -' ':KUBE-POSTROUTING -' \
		'-A KUBE-SERVICES' '-A KUBE-POSTROUTING' \
		'-A PREROUTING -j KUBE-SERVICES' '-A OUTPUT -j KUBE-SERVICES' '-A POSTROUTING -j KUBE-POSTROUTING' COMMIT \
		'*filter' ':KUBE-FORWARD -' '-A KUBE-FORWARD' '-A FORWARD -j KUBE-FORWARD' '-A FORWARD' COMMIT |
		iptables-nft-restore`
)

// Each case first makes a change that is no loss. The reason for the restart must name the later one.
func TestALossRestarts(t *testing.T) {
	if testing.Short() || os.Getuid() != 0 {
		t.Skip("needs root to make a network namespace: run it as root, without -short")
	}
	for _, c := range []struct{ mode, rules, fault, want string }{
		{"nftables", nftablesRules, "nft flush ruleset", "chain nat-prerouting"},
		{"nftables", nftablesRules, "nft flush chain ip kube-proxy masquerading", "chain masquerading"},
		{"iptables", iptablesRules, "iptables-nft -t nat -F", "table nat"},
		{"iptables", iptablesRules, "iptables-nft -D FORWARD -j KUBE-FORWARD", "chain FORWARD"},
	} {
		t.Run(c.fault, func(t *testing.T) {
			t.Parallel()
			runtime.LockOSThread() // the thread ends with the test, and its network with it
			if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir()
			config, began := filepath.Join(dir, "config.conf"), filepath.Join(dir, "began")
			setUp := exec.Command("sh", "-ec", c.rules+"; echo 'mode: "+c.mode+"' >"+config)
			if out, err := setUp.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			other := exec.Command("sh", "-ec",
				"nft add table inet other; nft delete table inet other; sleep 0.5; touch "+began+"; "+c.fault)
			if err := other.Start(); err != nil {
				t.Fatal(err)
			}
			why := ""
			read, err := readConfig(config)
			if err != nil {
				t.Fatal(err)
			}
			err = keep(ctx, read, func(_ context.Context, reason string) error {
				if _, err := os.Stat(began); err != nil {
					t.Errorf("a restart before the fault: %s", reason)
				}
				why = reason
				cancel()
				return nil
			})
			if failed := other.Wait(); err != nil || failed != nil || !strings.Contains(why, c.want) {
				t.Errorf("restarted for %q, want %q: %v, %v", why, c.want, err, failed)
			}
		})
	}
}
