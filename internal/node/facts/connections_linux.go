package facts

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/slipway/slipway/internal/node/machine"
)

// connected lists those of the servers to which a TCP connection is open here.
func connected(m machine.Machine, servers []netip.AddrPort) ([]netip.AddrPort, error) {
	if len(servers) == 0 {
		return nil, nil
	}
	open := map[string]bool{}
	for _, table := range []string{"tcp", "tcp6"} {
		established, err := sockets(m, table, "01")
		if err != nil && !errors.Is(err, os.ErrNotExist) { // a kernel may lack IPv6
			return nil, err
		}
		for _, s := range established {
			open[s.remote] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(servers), func(s netip.AddrPort) bool {
		var text []byte // as the kernel prints it
		for word := range slices.Chunk(s.Addr().AsSlice(), 4) {
			text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(word))
		}
		return !open[fmt.Sprintf("%s:%04X", text, s.Port())]
	}), nil
}
