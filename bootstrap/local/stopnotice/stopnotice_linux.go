// Package stopnotice keeps control planes that a restore or a recovery has given up from forming a second cluster. Each
// control plane sends them the notices of its record, and asks other API servers for theirs. It stops if it learns of one
// that is later than its own data. Workers repeat the notices while the control planes are away.
// See docs/design/etcd.md#control-planes-that-return.
package stopnotice

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/apiaccess"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

const (
	// interval is the time between two notices. It is far shorter than the start of an API server.
	interval = 500 * time.Millisecond
	// retryInterval is the pause after a failure.
	retryInterval = time.Second
	maxNoticeSize = 512
)

// Follow sends, receives and asks for notices until ctx ends. endpoint is the cluster's, as HOST:PORT, or "". Follow sends
// failures to m.Sink as warnings, and tries again.
func Follow(ctx context.Context, m machine.Machine, endpoint string) {
	own := &recorded{m: m}
	r := &receiver{m: m, own: own, revision: servedRevision, stop: stop}
	a := asker{receiver: r, endpoint: endpoint, peers: peerServers, waiting: map[string][]statedir.Notice{}}
	if m.Exists(node.LastStateFile) { // a machine that is being installed has no old data, and needs its processors
		a.started = time.Now()
	}
	go func() {
		defer exit.OnPanic()
		m.Repeat(ctx, interval, 0, func() error { return a.step(ctx) })
	}()
	go func() {
		defer exit.OnPanic()
		m.Repeat(ctx, interval, 0, func() error {
			notices, err := own.read()
			return errors.Join(err, send(notices, layout.StopNoticePort))
		})
	}()
	m.Repeat(ctx, retryInterval, 0, func() error { return r.listen(ctx) })
}

// recorded reads the notices in a machine's record, whenever that has changed. It is safe for concurrent use.
type recorded struct {
	m machine.Machine

	mu      sync.Mutex
	file    fs.FileInfo
	notices []statedir.Notice
}

func (r *recorded) read() ([]statedir.Notice, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	path := r.m.Path(node.RecordFile)
	file, err := os.Stat(path)
	if err != nil {
		return nil, machine.Ignore(fs.ErrNotExist, err)
	}
	if os.SameFile(file, r.file) && file.ModTime().Equal(r.file.ModTime()) {
		return r.notices, nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	notices, err := record.Notices(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", node.RecordFile, err)
	}
	r.file, r.notices = file, notices
	return notices, nil
}

// send sends each notice once. Most receivers are dead, so nothing waits for an answer.
func send(notices []statedir.Notice, port uint16) (err error) {
	for _, n := range notices {
		if n.To.IsValid() && !n.IsWithheld() {
			err = errors.Join(err, sendTo(netip.AddrPortFrom(n.To, port), n.StopNotice))
		}
	}
	return err
}

func sendTo(to netip.AddrPort, n pki.StopNotice) error {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err == nil {
		err = errors.Join(json.NewEncoder(conn).Encode(n), conn.Close())
	}
	if failed, is := errors.AsType[*net.OpError](err); is { // without its source port, the warning is the same each time
		return fmt.Errorf("send a stop notice to %s: %w", to, failed.Err)
	}
	return err
}

// receiver judges the notices that reach a machine. It is safe for concurrent use.
type receiver struct {
	m        machine.Machine
	own      *recorded
	revision func(context.Context, machine.Machine) (int64, error)
	stop     func(context.Context, machine.Machine) error

	mu       sync.Mutex
	keys     access.Keys
	keysRead time.Time
}

func (r *receiver) listen(ctx context.Context) error {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{Port: layout.StopNoticePort})
	if err != nil {
		return fmt.Errorf("wait for stop notices: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	for err == nil {
		err = r.receive(ctx, conn)
	}
	return err
}

// receive judges the next datagram at conn. It never answers.
func (r *receiver) receive(ctx context.Context, conn *net.UDPConn) error {
	datagram := make([]byte, maxNoticeSize)
	size, from, err := conn.ReadFromUDPAddrPort(datagram)
	if err != nil {
		return err
	}
	var n pki.StopNotice
	if isNotice := json.Unmarshal(datagram[:size], &n) == nil; isNotice {
		_, err = r.obey(ctx, n, from.Addr().Unmap().String())
	}
	return err
}

// obey stops the control plane if n is authentic, and the machine's etcd serves data from before it. Nothing is settled
// while that etcd does not serve.
func (r *receiver) obey(ctx context.Context, n pki.StopNotice, from string) (settled bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.keysRead) > interval { // anybody can send, and must not keep the disk busy
		if r.keys, err = apiaccess.ReadKeys(r.m); err != nil {
			return false, err
		}
		r.keysRead = time.Now()
	}
	if !n.IsAuthentic(r.keys) {
		return true, nil
	}
	known, _ := r.own.read() // Follow reports why; a damaged record must not keep a second cluster alive
	isKnown := func(k statedir.Notice) bool {
		return k.Cluster == n.Cluster && k.Revision >= n.Revision && !k.IsWithheld()
	}
	if slices.ContainsFunc(known, isKnown) { // an operator has counted this machine in since
		return true, forgetStop(r.m)
	}
	owner, err := inventory.Read(r.m)
	if err != nil || owner.Cluster != n.Cluster {
		return err == nil, err
	}
	revision, err := r.revision(ctx, r.m)
	if serves := err == nil; !serves || revision >= n.Revision {
		return serves, nil
	}
	r.m.Emit(event.Event{Kind: event.Warning, Message: fmt.Sprintf("%s says that a restore or a recovery has given up this "+
		"control plane, so it stops", from)})
	err = r.stop(ctx, r.m)
	return err == nil, err
}

// stop ends the control plane, and moves its data aside, so that a command with an outdated cluster file cannot start it
// again. No operation holds that back.
func stop(ctx context.Context, m machine.Machine) error {
	release, err := lock.AcquireForShutdown(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	if err := pods.StopLocked(ctx, m, node.StopFormer(node.GivenUpManifestsDir)); err != nil {
		return err
	}
	aside, err := etcddata.MoveMemberAside(ctx, m)
	if err == nil {
		m.Emit(event.Event{Kind: event.Changed, Subject: "etcd data", Message: "was moved to " + aside})
	}
	return err
}

// forgetStop deletes the manifests that [stop] has left, by which doctor knows of it.
func forgetStop(m machine.Machine) error {
	return rmtree.RemoveAll(m.Path(layout.Home, node.GivenUpManifestsDir))
}

// servedRevision returns the revision of the machine's etcd. A member that starts answers only when it has caught up with
// a quorum, so one that has just joined never shows an old revision.
func servedRevision(ctx context.Context, m machine.Machine) (int64, error) {
	client, err := apiaccess.ConnectEtcd(m)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	status, err := client.Status(ctx)
	return status.Revision, err
}
