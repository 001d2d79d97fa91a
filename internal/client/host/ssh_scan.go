package host

import (
	"context"
	"errors"
	"fmt"
	"net"

	"golang.org/x/crypto/ssh"
)

// HostKey is the SSH host key of a machine or a bastion, as [ScanHostKeys] found it.
type HostKey struct {
	Name        string `json:"name,omitempty"`    // of the node; "" for a bastion
	Address     string `json:"address"`           // as known_hosts spells it: "10.0.0.11" or "[10.0.0.11]:2222"
	Type        string `json:"type"`              // ssh-ed25519
	Fingerprint string `json:"fingerprint"`       // "SHA256:…"
	File        string `json:"knownHosts"`        // path of the known_hosts file
	Known       bool   `json:"known"`             // File has this key already
	Bastion     bool   `json:"bastion,omitempty"` // the key is a bastion's
	Moved       bool   `json:"-"`                 // File has this key only under Options.FormerAddress

	host     string // as in HostKeyError
	target   target
	declared bool // the cluster file has named File
	key      ssh.PublicKey
}

// ScanHostKeys returns the host keys of the bastions in o and of the machine, in that order. It logs in to bastions only. The
// result ends early at a bastion whose key is not in known_hosts. A key that conflicts with known_hosts is a
// [*HostKeyError].
func ScanHostKeys(ctx context.Context, o Options) ([]HostKey, error) {
	d := newDialer(o)
	_, release := d.shared.admit()
	defer release()
	route, err := o.resolve(ctx)
	if err != nil {
		return nil, err
	}
	var shown []HostKey
	var via *link
	for i, hop := range route {
		k, err := d.hostKey(ctx, route.name(o.Name, i), via, hop)
		if err != nil {
			return nil, err
		}
		if k.Bastion = i < len(route)-1; !k.Bastion {
			k.Name = o.Name
		}
		k.declared = k.File == o.KnownHosts
		shown = append(shown, k)
		if !k.Bastion || !k.Known {
			break
		}
		if via, err = d.dial(ctx, route.name(o.Name, i), via, hop); err != nil {
			return nil, err
		}
		defer via.close(errClosed)
	}
	return shown, nil
}

// errSeen ends a connection that was made for the host key alone.
var errSeen = errors.New("the host key was all that was asked for")

// hostKey has hop prove that it holds its key, and hangs up before any login.
func (d *dialer) hostKey(ctx context.Context, name string, via *link, hop target) (k HostKey, err error) {
	known, err := d.shared.knownKeys(hop)
	if err != nil {
		return k, fmt.Errorf("%s: %w", name, err)
	}
	err = d.connect(ctx, name, via, hop, func(clock *loginClock, conn *activityConn) error {
		key, err := readHostKey(clock.limit, conn, hop.addr(), known.algorithms())
		if err != nil {
			return d.unreachable(ctx, clock, name, PhaseHandshake, err)
		}
		_ = conn.Close() // nothing more is said
		refused := known.check(name, key)
		if refused != nil && !refused.unknown() {
			return refused
		}
		key, hop.formerAddress = plain(key), "" // AddKnownHosts asks for the present address only
		k = HostKey{
			Address: known.name, Type: key.Type(), Fingerprint: ssh.FingerprintSHA256(key),
			File: known.file, Known: refused == nil, host: name, target: hop, key: key,
			Moved: refused == nil && len(known.former) > 0,
		}
		return nil
	})
	return k, err
}

// readHostKey does the part of the SSH handshake in which the server signs with its host key.
func readHostKey(limit context.Context, conn net.Conn, addr string, algorithms []string) (ssh.PublicKey, error) {
	stop := context.AfterFunc(limit, func() { _ = conn.Close() })
	defer stop()
	seen := make(chan ssh.PublicKey, 1)
	_, _, _, err := ssh.NewClientConn(conn, addr, &ssh.ClientConfig{
		HostKeyAlgorithms: algorithms,
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			seen <- key
			return errSeen
		},
	})
	select {
	case key := <-seen:
		return key, nil
	default:
		return nil, err
	}
}
