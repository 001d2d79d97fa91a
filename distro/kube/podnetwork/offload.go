package podnetwork

import (
	"fmt"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"
)

// vmxnet3Cards matches the machine's network cards of VMware's. A bond or a VLAN may lie between them and the tunnel.
const vmxnet3Cards = "/sys/bus/pci/drivers/vmxnet3/*:*"

// avoidChecksumOffload makes the kernel compute the checksums of the packets in the tunnel, if the pattern cards matches
// a file. With vmxnet3 they can be wrong, so that pings pass while TCP and UDP do not: projectcalico/calico#9433. Other
// cards keep the offload, because segmentation offload depends on it.
func avoidChecksumOffload(tunnel, cards string) error {
	found, err := filepath.Glob(cards)
	if err != nil || len(found) == 0 {
		return err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	type value struct{ command, data uint32 } // struct ethtool_value
	request := struct {                       // struct ifreq
		name  [unix.IFNAMSIZ]byte
		value *value
		_     [16]byte
	}{value: &value{command: unix.ETHTOOL_STXCSUM}}
	copy(request.name[:], tunnel)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(socket), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request))); errno != 0 {
		return fmt.Errorf("turn off checksum offload on %s: %w", tunnel, errno)
	}
	return nil
}
