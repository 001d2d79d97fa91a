//go:build lab && emulated

package test

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// The lab's subnet and the address of the VM in it, as vm/arm64.sh has configured them.
const (
	armNet     = "10.164.0"
	armAddress = armNet + ".22"
)

// bootARM starts an emulated arm64 machine with an unused disk on the lab's bridge, and waits until it has booted. It runs
// until powerOff is called, or the current test ends.
func (c *cluster) bootARM(kernelParameters ...string) (powerOff func()) {
	t, image := c.t, filepath.Join(c.root, "build", "vm", "arm64")
	read := func(path ...string) []byte {
		text, err := os.ReadFile(filepath.Join(path...))
		if err != nil {
			t.Fatalf("%v: run it through make test-arm64", err)
		}
		return text
	}
	plugIn, console := filepath.Join(c.dir, "plug-in.sh"), filepath.Join(c.dir, "console.log")
	for path, text := range map[string]string{
		plugIn:                                   "#!/bin/sh\nexec ip link set \"$1\" up master lab-" + c.name,
		filepath.Join(c.labDir(), "known_hosts"): fmt.Sprintf("%s%s %s", read(c.labDir(), "known_hosts"), armAddress, read(image, "host_key.pub")),
	} {
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	kernelParameters = append(kernelParameters, "root=/dev/vda rw net.ifnames=0 quiet mitigations=off highres=off norandmaps init_on_alloc=0",
		"systemd.set_credential_binary=ssh.authorized_keys.root:"+base64.StdEncoding.EncodeToString(read(c.labDir(), "id_ed25519.pub")))
	qemu := exec.Command("qemu-system-aarch64", "-machine", "virt,gic-version=3", "-accel", "tcg,thread=multi", "-cpu", "cortex-a76",
		"-smp", "2", "-m", "4096", "-nodefaults", "-display", "none", "-serial", "file:"+console, "-device", "virtio-rng-pci",
		"-kernel", "vmlinuz", "-initrd", "initrd.img", "-append", strings.Join(kernelParameters, " "),
		"-drive", "file=root.img,format=raw,if=virtio,snapshot=on",
		"-netdev", "tap,id=lab,downscript=no,script="+plugIn, "-device", "virtio-net-pci,netdev=lab,romfile=")
	qemu.Dir, qemu.Stderr, qemu.SysProcAttr = image, os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := qemu.Start(); err != nil {
		t.Fatal(err)
	}
	powerOff = sync.OnceFunc(func() {
		if t.Failed() {
			c.explainFailure()
			text := read(console)
			t.Logf("the console:\n%s", text[max(0, len(text)-4000):])
		}
		if err := qemu.Process.Kill(); err != nil {
			t.Error(err)
		}
		_ = qemu.Wait() // it was killed
	})
	t.Cleanup(powerOff)
	eventually(t, 5*time.Minute, "the VM has booted", func() error {
		return c.sshCommand("ssh", armAddress, "systemctl is-system-running --wait | grep -E 'running|degraded'").Run()
	})
	return powerOff
}

// sshCommand returns ssh or scp with the lab's key.
func (c *cluster) sshCommand(program string, args ...string) *exec.Cmd {
	return exec.Command(program, append([]string{"-F", "/dev/null", "-i", filepath.Join(c.labDir(), "id_ed25519"), "-o", "User=root",
		"-o", "UserKnownHostsFile=" + filepath.Join(c.labDir(), "known_hosts"), "-o", "BatchMode=yes", "-o", "ConnectTimeout=30"}, args...)...)
}

// onARM runs a script in the VM, and returns its output. The script must succeed.
func (c *cluster) onARM(script string) string {
	c.t.Helper()
	return c.output(c.sshCommand("ssh", armAddress, "set -e; cd /opt; "+script))
}

// copyToARM copies the program and the bundle for arm64 into /opt of the VM, and more files.
func (c *cluster) copyToARM(more ...string) {
	c.t.Helper()
	c.output(c.sshCommand("scp", append(more, c.binary+"-linux-arm64", c.armBundle(), armAddress+":/opt")...))
}

func (c *cluster) armBundle() string {
	return strings.TrimSuffix(c.bundle(), "amd64.bundle") + "arm64.bundle"
}

// output runs cmd, which must succeed, and returns both of its streams.
func (c *cluster) output(cmd *exec.Cmd) string {
	c.t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
