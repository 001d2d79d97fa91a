package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/vishvananda/netns"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node/machine"
)

// namespace is the path of a network namespace; "" is the machine's own.
type namespace string

// namespaceOf finds that of the pod with this address.
func namespaceOf(m machine.Machine, pod netip.Addr) (namespace, error) {
	paths, err := filepath.Glob(m.Path("/run/netns/cni-*"))
	for _, path := range paths {
		var addresses []net.Addr
		gone := namespace(path).do(func() (err error) { // pods end at any moment
			addresses, err = net.InterfaceAddrs()
			return err
		})
		if gone == nil && slices.ContainsFunc(addresses, func(a net.Addr) bool { return strings.HasPrefix(a.String(), pod.String()+"/") }) {
			return namespace(path), nil
		}
	}
	return "", errors.Join(err, fmt.Errorf("the API says that a pod here has the address %s, but none has", pod))
}

// do calls work in the namespace. Sockets that it opens stay there. Goroutines that it starts are not there.
func (n namespace) do(work func() error) error {
	if n == "" {
		return work()
	}
	done := make(chan error)
	go func() {
		defer exit.OnPanic()
		runtime.LockOSThread() // never unlocked, so the thread ends with this goroutine
		handle, err := netns.GetFromPath(string(n))
		if err == nil {
			err = errors.Join(netns.Set(handle), handle.Close())
		}
		if err == nil {
			err = work()
		}
		done <- err
	}()
	return <-done
}

func (n namespace) dial(ctx context.Context, network string, to netip.AddrPort) (conn net.Conn, err error) {
	err = n.do(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, to.String())
		return err
	})
	return conn, err
}
