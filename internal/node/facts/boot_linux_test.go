package facts

import (
	"slices"
	"testing"

	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestSwapServices(t *testing.T) {
	m := nodetest.New(t)
	for _, unit := range []string{"zramswap.service", "dphys-swapfile.service", "ssh.service"} {
		nodetest.Write(t, m, "/lib/systemd/system/"+unit, "[Service]\n")
	}
	if got, want := findSwapServices(m), []string{"dphys-swapfile.service", "zramswap.service"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPrivateRoot(t *testing.T) {
	const shared, run = "22 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n", "23 22 0:5 / /run rw shared:2 - tmpfs tmpfs rw\n"
	for mounts, want := range map[string]bool{
		shared + run: false,
		shared + "23 22 0:5 / /run rw - tmpfs tmpfs rw\n":      true,
		"22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" + run:          true,
		"22 1 8:1 / / rw master:1 - ext4 /dev/sda1 rw\n" + run: true,
		"1 1 0:2 / / rw - rootfs rootfs rw\n" + shared:         false,
	} {
		m := nodetest.New(t)
		nodetest.Write(t, m, "/proc/1/mountinfo", mounts)
		if got := HasPrivateRoot(m); got != want {
			t.Errorf("%q: got %t, want %t", mounts, got, want)
		}
	}
}

func TestNextKernel(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/modules", "")
	k, err := kernel.Current(m)
	if err != nil {
		t.Fatal(err)
	}
	nodetest.Write(t, m, "/lib/modules/"+k.Release+"/modules.dep", "kernel/vxlan.ko:\nkernel/veth.ko:\nkernel/overlay.ko:\n")
	nodetest.Write(t, m, "/lib/modules/9.9-raspi/modules.dep", "kernel/veth.ko.zst:\n")
	nodetest.Write(t, m, "/lib/modules/9.9-raspi/modules.builtin", "kernel/overlay.ko\n")
	nodetest.Link(t, m, "vmlinuz-9.9-raspi", "/boot/vmlinuz")
	if release, missing := k.Next(); release != "9.9-raspi" || !slices.Equal(missing, []string{"vxlan"}) {
		t.Errorf("got %s without %v, want 9.9-raspi without vxlan", release, missing)
	}
}
