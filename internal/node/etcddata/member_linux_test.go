package etcddata

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdmain"
	"go.uber.org/zap"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/host/hosttest"
	"github.com/slipway/slipway/internal/node/machine"
)

// TestMain makes this test binary an etcd where it is called so.
func TestMain(m *testing.M) {
	if os.Args[0] == "etcd" {
		etcdmain.Main(os.Args)
		return
	}
	os.Exit(m.Run())
}

const etcdUser, etcdGroup = 379, 380

// etcdMember is a member of a real etcd whose data is that of a machine.
type etcdMember struct {
	machine.Machine
	t    *testing.T
	dir  string // where all of them have their sockets
	name string
	cmd  *exec.Cmd
}

func (e *etcdMember) start(initial, state string) {
	e.t.Helper()
	own := func(kind string) string { return "unix://" + kind + "-" + e.name + ":1" }
	e.cmd = exec.Command(e.Path(etcdutl), "--name="+e.name, "--data-dir="+e.Path(layout.Etcd), "--initial-cluster="+initial, "--initial-cluster-state="+state, "--log-level=fatal",
		"--listen-client-urls="+own("c"), "--advertise-client-urls="+own("c"), "--listen-peer-urls="+own("p"), "--initial-advertise-peer-urls="+own("p"))
	e.cmd.Args[0], e.cmd.Dir, e.cmd.Stderr = "etcd", e.dir, os.Stderr
	e.cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: etcdUser, Gid: etcdGroup}}
	if err := e.cmd.Start(); err != nil {
		e.t.Fatal(err)
	}
	e.t.Cleanup(e.kill)
}

func (e *etcdMember) kill() {
	_ = e.cmd.Process.Kill() // it may have ended
	_ = e.cmd.Wait()         // killed is no error here
}

// ends waits until the member has stopped by itself.
func (e *etcdMember) ends() {
	e.t.Helper()
	ended := make(chan error, 1)
	go func() { ended <- e.cmd.Wait() }()
	select {
	case <-ended:
	case <-time.After(30 * time.Second):
		e.t.Errorf("%s goes on, and is a cluster of its own", e.name)
	}
}

// client is one of the member, once it votes.
func (e *etcdMember) client() *etcd.Client {
	e.t.Helper()
	c, err := etcd.ConnectSocket(filepath.Join(e.dir, "c-"+e.name+":1"))
	if err != nil {
		e.t.Fatal(err)
	}
	e.t.Cleanup(func() { _ = c.Close() })
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		err := c.CheckHealthy(e.t.Context())
		if err == nil {
			return c
		}
		if time.Now().After(end) {
			e.t.Fatalf("%s: %v", e.name, err)
		}
	}
}

func (e *etcdMember) api() *clientv3.Client {
	e.t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"unix://" + filepath.Join(e.dir, "c-"+e.name+":1")}, Logger: zap.NewNop()})
	if err != nil {
		e.t.Fatal(err)
	}
	e.t.Cleanup(func() { _ = c.Close() })
	return c
}

// newMember is a machine with the program: this test's own, or that of ETCD_PROGRAM.
func newMember(t *testing.T, dir, name string) *etcdMember {
	t.Helper()
	e := &etcdMember{Machine: machine.Machine{Root: hosttest.PublicDir(t)}, t: t, dir: dir, name: name}
	program, err := os.Executable()
	if other := os.Getenv("ETCD_PROGRAM"); other != "" {
		program = other
	}
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(e.Path(etcdutl)), 0o755), os.MkdirAll(filepath.Dir(e.Path(layout.Etcd)), 0o755), os.Mkdir(e.Path(layout.Etcd), 0o700), os.Link(program, e.Path(etcdutl)),
		os.Chown(e.Path(layout.Etcd), etcdUser, etcdGroup), os.Chown(dir, etcdUser, etcdGroup)); err != nil {
		t.Fatal(err)
	}
	return e
}

// joins lets another become a member, which must hold the same.
func (e *etcdMember) joins(t *testing.T, api *clientv3.Client, other *etcdMember) {
	t.Helper()
	if _, err := api.MemberAddAsLearner(t.Context(), []string{"unix://p-cp-4:1"}); err != nil {
		t.Fatal(err)
	}
	other.start(e.name+"=unix://p-"+e.name+":1,cp-4=unix://p-cp-4:1", "existing")
	members, err := api.MemberList(t.Context())
	if err != nil || len(members.Members) != 2 {
		t.Fatalf("%v, %v", members, err)
	}
	for _, m := range members.Members {
		for end := time.Now().Add(time.Minute); m.IsLearner; time.Sleep(100 * time.Millisecond) {
			if _, err := api.MemberPromote(t.Context(), m.ID); err == nil {
				break
			} else if time.Now().After(end) {
				t.Fatal(err)
			}
		}
	}
	one, err := e.client().HashKV(t.Context(), 0)
	two, otherErr := other.client().HashKV(t.Context(), 0)
	if err != nil || otherErr != nil || one != two {
		t.Errorf("%+v, %v; the one that joined has %+v, %v", one, err, two, otherErr)
	}
}
