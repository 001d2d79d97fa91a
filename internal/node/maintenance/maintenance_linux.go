// Package maintenance runs the operator's command on a machine, finds out whether the machine needs a reboot, and
// reboots it.
package maintenance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
)

// keptJobs is how many jobs keep their directories.
const keptJobs = 10

// runner is the script that a job's unit runs. The file "started" reaches the disk before the command begins, and
// keeps it from running twice. DPKG_FORCE replaces dpkg's defaults, so it repeats them.
const runner = `dir=${0%/*} mask=$(umask)
umask 077
(set -C; cat /proc/sys/kernel/random/boot_id >"$dir/started") && sync "$dir/started" "$dir" || exit
export HOME=/root DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none UCF_FORCE_CONFFOLD=1
export DPKG_FORCE=security-mac,downgrade,confdef,confold
(umask "$mask"; cd / && exec /bin/sh "$dir/command") </dev/null >"$dir/output" 2>&1
echo $? >"$dir/exit-code"
sync "$dir/output" "$dir/exit-code" "$dir"
`

// StartJob starts a job in a transient systemd unit, and does not wait for it. It does nothing if that job has begun
// before. It fails while another job runs. It locks the machine.
func StartJob(ctx context.Context, m machine.Machine, job node.JobRequest) error {
	if err := node.ValidateJobID(job.ID); err != nil {
		return err
	}
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	running, err := runningJob(ctx)
	switch {
	case err != nil:
		return err
	case running == job.ID || m.Exists(node.JobsDir+"/"+job.ID+"/started"):
		return nil
	case running != "":
		return fmt.Errorf("an earlier command still runs as %s%s.service", node.JobUnitPrefix, running)
	}
	if err := deleteOldJobs(m); err != nil {
		return err
	}
	dir := m.Path(node.JobsDir, job.ID)
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for name, text := range map[string]string{"command": job.Command + "\n", "run": runner} {
		if err := files.ReplacePrivate(filepath.Join(dir, name), []byte(text)); err != nil {
			return err
		}
	}
	// needrestart restarts the services that use an updated library, and would end the command that updates it.
	_, err = machine.Output(ctx, nil, "systemd-run", "--quiet", "--collect", "--unit="+node.JobUnitPrefix+job.ID,
		"--property=RefuseManualStop=yes", "/bin/sh", filepath.Join(dir, "run"))
	return err
}

// runningJob returns the ID of the job whose unit runs, or "".
func runningJob(ctx context.Context) (string, error) {
	list, err := machine.Output(ctx, nil, "systemctl", "list-units", "--plain", "--no-legend", "--full",
		"--state=activating,active,deactivating", node.JobUnitPrefix+"*.service")
	unit, _, _ := strings.Cut(strings.TrimSpace(list), ".service")
	return strings.TrimPrefix(unit, node.JobUnitPrefix), err
}

// deleteOldJobs makes room for one more job. IDs sort by time.
func deleteOldJobs(m machine.Machine) error {
	jobs, err := os.ReadDir(m.Path(node.JobsDir))
	if err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	for _, old := range jobs[:max(0, len(jobs)-keptJobs+1)] {
		if err := rmtree.RemoveAll(m.Path(node.JobsDir, old.Name())); err != nil {
			return err
		}
	}
	return nil
}

// readJob fills in the parts of s that are about the job in ask.
func readJob(m machine.Machine, ask node.MaintenanceRequest, s *node.MaintenanceStatus) (err error) {
	if err := node.ValidateJobID(ask.Job); err != nil {
		return err
	}
	dir := node.JobsDir + "/" + ask.Job
	if !m.Exists(dir + "/started") {
		return nil
	}
	if s.JobBoot = m.FirstLine(dir + "/started"); s.JobBoot == "" { // it is being written, or the power was cut then
		s.JobBoot = s.Boot
	}
	if code, err := strconv.Atoi(m.FirstLine(dir + "/exit-code")); err == nil {
		s.ExitCode = &code
	}
	if ask.Output {
		s.Output, err = readEnd(m.Path(dir, "output"), node.MaxJobOutput)
	}
	return machine.Ignore(fs.ErrNotExist, err)
}

// readEnd returns the last n bytes of a file.
func readEnd(path string, n int64) (_ []byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-n), n))
}

const bootIDPath = "/proc/sys/kernel/random/boot_id"

// lockTimeout is longer than [Reboot] holds the machine's lock.
const lockTimeout = 2 * time.Minute

// Status returns the machine's boot, and what ask selects. It changes nothing. If [Reboot] is at work, Status waits
// for it, and then reports the shutdown.
func Status(ctx context.Context, m machine.Machine, ask node.MaintenanceRequest) (s node.MaintenanceStatus, err error) {
	release, err := lock.AcquireDespiteOperation(ctx, m, lockTimeout)
	if err != nil {
		return s, err
	}
	defer release()
	if s.Boot = m.FirstLine(bootIDPath); s.Boot == "" {
		return s, errors.New(bootIDPath + " cannot be read")
	}
	// The order matters: a job that has ended has written its exit code, and has asked for its shutdown.
	if s.Running, err = runningJob(ctx); err != nil {
		return s, err
	}
	if ask.Job != "" {
		if err := readJob(m, ask, &s); err != nil {
			return s, err
		}
	}
	mode := m.Field("/run/systemd/shutdown/scheduled", "MODE=")
	s.Scheduled = mode != "" && !strings.HasPrefix(mode, "dry-")
	s.ShuttingDown = isShuttingDown(ctx)
	if ask.RebootReason {
		s.RebootReason = findRebootReason(ctx, m)
	}
	return s, ctx.Err()
}

// isShuttingDown asks in the order of a shutdown: logind waits for the kubelet, and then units stop.
func isShuttingDown(ctx context.Context) bool {
	// A machine without D-Bus has no logind, and nothing delays its shutdown.
	if answer, _ := machine.Output(ctx, nil, "busctl", "get-property", "org.freedesktop.login1",
		"/org/freedesktop/login1",
		"org.freedesktop.login1.Manager", "PreparingForShutdown"); strings.TrimSpace(answer) == "b true" {
		return true
	}
	state, _ := machine.Output(ctx, nil, "systemctl", "is-system-running") // it fails for every state but "running"
	return strings.TrimSpace(state) == "stopping"
}

// Reboot asks systemd to reboot or to power off, and returns. It does nothing if the boot in r has ended or is ending.
// It refuses while a job runs. It locks the machine.
func Reboot(ctx context.Context, m machine.Machine, r node.RebootRequest) error {
	acquire := lock.Acquire
	if r.PowerOff {
		acquire = lock.AcquireForShutdown
	}
	release, err := acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	if m.FirstLine(bootIDPath) != r.Boot || isShuttingDown(ctx) {
		return nil
	}
	if running, err := runningJob(ctx); err != nil {
		return err
	} else if running != "" {
		return errors.New("a command still runs as " + node.JobUnitPrefix + running + ".service")
	}
	if r.EndAPIServer {
		if err := pods.EndAPIServer(ctx, m); err != nil {
			return err
		}
	}
	action := "reboot"
	if r.PowerOff {
		action = "poweroff"
	}
	args := []string{"systemctl", action}
	if r.KeepPods { // without logind, from which the kubelet learns of a shutdown
		args = []string{"systemctl", "start", "--no-block", "--job-mode=replace-irreversibly", action + ".target"}
	}
	_, err = machine.Output(ctx, nil, args...)
	return err
}

// findRebootReason returns why the machine needs a reboot, or "" if it does not. A distribution's tool that fails
// counts as a reason: otherwise a patch might never take effect.
func findRebootReason(ctx context.Context, m machine.Machine) string {
	for _, path := range []string{"/run/reboot-required", "/run/reboot-needed"} { // Debian and Ubuntu; SUSE
		if m.Exists(path) {
			return path + " exists"
		}
	}
	if kernel := findNewKernel(m); kernel != "" { // Debian writes its file only if a package of hooks is installed
		return kernel + " was installed after this boot"
	}
	for _, tool := range []struct {
		args []string
		code int    // the exit code for "reboot"
		says string // dnf has the same code for its errors
	}{
		{[]string{"needs-restarting", "-r"}, 1, "Reboot is required"},
		{[]string{"dnf", "needs-restarting", "-r"}, 1, "Reboot is required"},
		{[]string{"zypper", "needs-rebooting"}, 102, ""},
	} {
		// Debian has these programs too, for building other systems.
		if _, err := exec.LookPath(tool.args[0]); err != nil || m.Exists("/etc/debian_version") {
			continue
		}
		said, err := machine.Output(ctx, nil, append([]string{"env", "LC_ALL=C"}, tool.args...)...)
		if err == nil {
			return ""
		}
		if ended, ok := errors.AsType[*exec.ExitError](err); ok && ended.ExitCode() == tool.code &&
			strings.Contains(said, tool.says) {
			return strings.Join(tool.args, " ") + " says so"
		}
		return "the distribution's test has failed: " + err.Error()
	}
	return ""
}

// findNewKernel returns the path of a kernel that was written after the machine has booted, or "". It does not compare
// versions: an update may keep the version, and a newer kernel that the last boot has passed over is no reason.
func findNewKernel(m machine.Machine) string {
	booted, err := strconv.ParseInt(m.Field("/proc/stat", "btime "), 10, 64)
	if err != nil {
		return ""
	}
	paths, _ := filepath.Glob(m.Path("/boot/vmlinuz*")) // the pattern is valid
	for _, path := range paths {
		// Packages keep the modification time of their build.
		if info, err := os.Stat(path); err == nil && info.Sys().(*syscall.Stat_t).Ctim.Sec > booted {
			return "/boot/" + filepath.Base(path)
		}
	}
	return ""
}
