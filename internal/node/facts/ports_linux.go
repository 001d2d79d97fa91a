package facts

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/node/machine"
)

// Listeners tells which of the TCP ports are listened on here, and by which process.
func Listeners(m machine.Machine, ports []int) (map[int]string, error) {
	out := map[int]string{}
	inodes := map[string]int{} // socket → port
	for _, table := range []string{"tcp", "tcp6"} {
		listening, err := sockets(m, table, "0A") // TCP_LISTEN
		if errors.Is(err, fs.ErrNotExist) {
			continue // no IPv6
		}
		if err != nil {
			return nil, err
		}
		for _, s := range listening {
			if port := localPort(s.local); slices.Contains(ports, port) {
				inodes["socket:["+s.inode+"]"] = port
				out[port] = "another process"
			}
		}
	}
	if len(inodes) == 0 {
		return out, nil
	}
	open, err := filepath.Glob(m.Path("/proc/[0-9]*/fd/*"))
	if err != nil {
		return nil, err
	}
	for _, fd := range open {
		target, err := os.Readlink(fd)
		if err != nil {
			continue // the process has ended since
		}
		if port, ok := inodes[target]; ok {
			comm, _ := os.ReadFile(filepath.Join(filepath.Dir(filepath.Dir(fd)), "comm"))
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(filepath.Dir(fd))))
			if name := strings.TrimSpace(string(comm)); name != "" && err == nil {
				out[port] = name + " (pid " + strconv.Itoa(pid) + ")"
			}
		}
	}
	return out, nil
}

// localPort is the port of "0100007F:1F90"; 0 where it is none.
func localPort(address string) int {
	_, port, _ := strings.Cut(address, ":")
	b, err := hex.DecodeString(port)
	if err != nil || len(b) != 2 {
		return 0
	}
	return int(binary.BigEndian.Uint16(b))
}
