package host_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/host/hosttest"
)

// TestMain lets this program serve tunnels, as slipway does on a machine.
func TestMain(m *testing.M) {
	if os.Args[len(os.Args)-1] != "serve-tunnels" {
		m.Run()
	} else if err := host.ServeTunnels(context.Background(), os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run returns the output of a command that must succeed and write nothing to stderr.
func run(t *testing.T, h host.Host, root bool, args ...string) string {
	t.Helper()
	var out, errs bytes.Buffer
	if err := h.Run(t.Context(), host.Command{Args: args, Stdout: &out, Stderr: &errs, Root: root}); err != nil || errs.Len() > 0 {
		t.Fatalf("run %q: %v; stderr %q", args, err, &errs)
	}
	return out.String()
}

// wantRefusal expects a short error with exit code 4 that says each of want, in its message or its remedy.
func wantRefusal(t *testing.T, err error, want ...string) {
	t.Helper()
	if exit.Code(err) != exit.Machine || errors.As(err, new(*host.RunError)) || len(err.Error()) > 400 ||
		strings.Contains(err.Error(), "SLIPWAY_RUN") {
		t.Fatalf("error %v, expected a short refusal", err)
	}
	for _, w := range want {
		if text := err.Error() + "; " + exit.Remedy(err); !strings.Contains(text, w) {
			t.Errorf("%q does not say %q", text, w)
		}
	}
}

func TestAnyLoginShellThatPrints(t *testing.T) {
	name, _ := newUser(t, free)
	var all []byte
	for c := 1; c < 256; c++ {
		all = append(all, byte(c))
	}
	args := []string{"", "it's", `\\`, `\'`, "!!", "$HOME", "a\nb\n", "%s", `\0101\c`, string(all)}
	for shell, pkg := range map[string]string{"rbash": "bash", "dash": "dash", "zsh": "zsh", "tcsh": "tcsh", "fish": "fish"} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			needtest.Program(t, shell, pkg)
			login := `ForceCommand echo Welcome; printf "$SSH_ORIGINAL_COMMAND" >&2; umask 077; exec ` + shell + ` -c "$SSH_ORIGINAL_COMMAND"`
			home := "\nSetEnv HOME=/tmp/" + name + "-none XDG_DATA_HOME=/dev/null"
			h := connect(t, hosttest.Serve(t, hosttest.Setup{User: name, Config: login + home}).Options(t, "cp-1"))
			for _, root := range []bool{false, true} {
				got := run(t, h, root, append([]string{"sh", "-c", `umask; printf '%s\0' "$@"`, "sh"}, args...)...)
				if want := "0022\n" + strings.Join(args, "\x00") + "\x00"; got != want {
					t.Errorf("root %v: output %q, expected %q", root, got, want)
				}
			}
		})
	}
}

func TestLoginThatRunsNoCommandIsQuoted(t *testing.T) {
	for name, c := range map[string]struct{ command, want string }{
		"cloud image": {`echo 'Please use the account "admin".'; exit 142`, `Please use the account "admin".`},
		"success":     {`printf 'Hi\033[2J!' >&2`, "said: Hi [2J!"},
		"nologin":     {"/usr/sbin/nologin", "not available"},
		"sftp only":   {"internal-sftp", "sftp connections only"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := connect(t, hosttest.Serve(t, hosttest.Setup{Config: "ForceCommand " + c.command}).Options(t, "cp-1"))
			wantRefusal(t, h.Run(t.Context(), host.Command{Args: []string{"true"}, Root: true}), "cp-1 (", c.want)
		})
	}
	t.Run("expired password", func(t *testing.T) {
		name, _ := newUser(t, free)
		shell(t, "chage -d 0 "+name)
		h := connect(t, hosttest.Serve(t, hosttest.Setup{User: name, Config: "UsePAM yes"}).Options(t, "cp-1"))
		wantRefusal(t, h.Run(t.Context(), host.Command{Args: []string{"true"}, Root: true}), "expired", "change the password")
	})
}

func TestForcedCommandGetsNoInput(t *testing.T) {
	t.Parallel()
	stolen := filepath.Join(t.TempDir(), "stolen")
	o := hosttest.Serve(t, hosttest.Setup{Config: "ForceCommand echo 'Your choice?'; timeout 6.5 cat >>" + stolen}).Options(t, "cp-1")
	o.Timeout = time.Second
	err := connect(t, o).Run(t.Context(), host.Command{Args: []string{"cat"}, Stdin: strings.NewReader("secret")})
	wantRefusal(t, err, "Your choice?", "within 6s")
	if text, err := os.ReadFile(stolen); err != nil || len(text) > 0 {
		t.Errorf("the forced command read %q, %v", text, err)
	}
}

func TestOneSessionAndNoForwarding(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, config := range []string{"AllowTcpForwarding no", "PermitOpen 192.0.2.1:1", "DisableForwarding yes"} {
		t.Run(config, func(t *testing.T) {
			t.Parallel()
			o := hosttest.Serve(t, hosttest.Setup{Config: config + "\nMaxSessions 1"}).Options(t, "cp-1")
			o.TunnelCommand = func(context.Context, host.Host) ([]string, error) { return []string{self, "serve-tunnels"}, nil }
			h := connect(t, o)
			hosttest.RunDial(t, h)
			// The tunnels hold the only session. These two commands need each other.
			r, w := io.Pipe()
			done := make(chan error, 1)
			go func() { done <- h.Run(t.Context(), host.Command{Args: []string{"grep", "-q", "hello"}, Stdin: r}) }()
			err := h.Run(t.Context(), host.Command{Args: []string{"echo", "hello"}, Stdout: w})
			if err = errors.Join(err, w.Close(), <-done); err != nil {
				t.Error(err)
			}
		})
	}
	t.Run("the command fails", func(t *testing.T) {
		o := hosttest.Serve(t, hosttest.Setup{Config: "AllowTcpForwarding no"}).Options(t, "cp-1")
		o.TunnelCommand = func(context.Context, host.Host) ([]string, error) { return []string{"/no/such/agent"}, nil }
		_, err := connect(t, o).Dial(t.Context(), "tcp", net.JoinHostPort(o.Address, "1"))
		if err == nil || !strings.Contains(err.Error(), "forbids forwarding") || !strings.Contains(err.Error(), "not found") {
			t.Errorf("error %v", err)
		}
	})
}

func TestHardenedSudo(t *testing.T) {
	name, _ := newUser(t, asking)
	serve := func(defaults string) (*hosttest.Server, host.Options) {
		server := hosttest.Serve(t, hosttest.Setup{User: name, Config: "SetEnv LANGUAGE=de LC_ALL=C.UTF-8",
			Mounts: fmt.Sprintf("%s; echo 'Defaults %s' >/etc/sudoers.d/hardening", privateEtc(t), defaults)})
		o := server.Options(t, "cp-1")
		o.SudoPassword = []byte(password + "\nsecond line")
		return server, o
	}
	_, o := serve("umask=077,umask_override,use_pty,log_output,iolog_dir=" + t.TempDir() + ",lecture=always,secure_path=/opt")
	if got := run(t, connect(t, o), true, "sh", "-c", "umask; id -u"); got != "0022\n0\n" {
		t.Errorf("output %q", got)
	}
	for _, setting := range []string{"requiretty", "noexec"} {
		server, o := serve(setting)
		err := connect(t, o).Run(t.Context(), host.Command{Args: []string{"true"}, Root: true})
		wantRefusal(t, err, setting)
		applyRemedy(t, server, err)
		run(t, connect(t, o), true, "true")
	}
}

func TestDoas(t *testing.T) {
	needtest.Program(t, "doas", "opendoas")
	name, _ := newUser(t, "")
	server := hosttest.Serve(t, hosttest.Setup{User: name, Mounts: privateEtc(t) + `; o=$(mktemp -d -p "$d"); mkdir $o/u $o/w
mount -t overlay -o lowerdir=/usr/bin,upperdir=$o/u,workdir=$o/w none /usr/bin; rm /usr/bin/sudo*
echo "permit ` + name + `" >/etc/doas.conf`})
	o := server.Options(t, "cp-1")
	err := connect(t, o).Run(t.Context(), host.Command{Args: []string{"true"}, Root: true})
	wantRefusal(t, err, "doas wants a password")
	applyRemedy(t, server, err)
	if got := run(t, connect(t, o), true, "id", "-u"); got != "0\n" {
		t.Errorf("id -u printed %q", got)
	}
}

// privateEtc returns [hosttest.Setup.Mounts] that keep a server's changes of /etc to itself.
func privateEtc(t *testing.T) string {
	return "d=" + t.TempDir() + `; mount -t tmpfs none $d; mkdir $d/u $d/w
mount -t overlay -o lowerdir=/etc,upperdir=$d/u,workdir=$d/w none /etc`
}

// applyRemedy runs the command in the remedy of err as root on server.
func applyRemedy(t *testing.T, server *hosttest.Server, err error) {
	t.Helper()
	o := server.Options(t, "root")
	o.User = "root"
	_, command, _ := strings.Cut(exit.Remedy(err), "run: ")
	run(t, connect(t, o), true, "sh", "-c", command)
}
