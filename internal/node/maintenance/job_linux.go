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
	"path/filepath"
	"strconv"
	"strings"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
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
