package preflight

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/gauge"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

const (
	// What a machine must have left beside the payload, below each path.
	systemRoom  = 512 * mib // logs, and what the system itself writes
	runtimeRoom = 256 * mib // what containers write into their own file systems
	kubeletRoom = 256 * mib // pods' volumes
	etcdRoom    = 512 * mib // five segments of the log, snapshots, and a young database
	homeRoom    = 32 * mib  // the inventory, and the last state
	logRoom     = 64 * mib  // one container's logs before they are rotated
	runRoom     = 16 * mib  // the state of containers; systemd refuses to reload with less
	cniRoom     = 32 * mib  // the plugins
	// A machine that belongs to the cluster has the payload and its data already.
	ourRoom = 100 * mib
	// The payload lies in Slipway's home until it is unpacked, and its binaries become three times as large;
	// the container runtime keeps what it was given and unpacks that to four times its size. Of binaries and images
	// about half each, that is three times the whole in both places.
	unpacked = 3
)

// What etcd needs of its disk: 99 of 100 syncs within 10 ms. From 50 ms on leaders are lost to a slow disk, since members hear
// from each other every 200 ms. https://etcd.io/docs/v3.6/faq/#what-does-the-etcd-warning-failed-to-send-out-heartbeat-on-time-mean
const (
	slowSync    = 10 * time.Millisecond
	tooSlowSync = 50 * time.Millisecond
)

// slowDisk judges the disk of a machine that is to become a control plane. One that is taken over runs etcd on it already.
func (j *judge) slowDisk() {
	took := j.machine.Facts.SyncTime
	if j.ours || j.machine.FromKubeadm || j.machine.Node.Role != config.ControlPlane {
		return
	}
	const remedy = "give etcd a faster disk, such as an SSD of its own at /var/lib/etcd"
	if j.machine.Facts.Layout.FileSystems[layout.Etcd].SDCard {
		j.warn(remedy, "etcd would be on an SD card or eMMC, which its constant writes wear out, and which may lose synced data in a power cut")
	}
	if took <= slowSync {
		return
	}
	what := fmt.Sprintf("its disk is slow for etcd: small writes to /var/lib/etcd take up to %s to sync (99th percentile), and etcd wants under 10ms",
		took.Round(100*time.Microsecond))
	if took > tooSlowSync && !j.cluster.Etcd.AllowSlowDisk {
		j.failIfMendable(remedy+", try again when the machine has less to do, or write `etcd { allow_slow_disk = true }`", remedy, what)
		return
	}
	j.warn(remedy, "%s", what)
}

// volumesDisk only warns: one node's missing disk must not block a change or the repair of the whole cluster.
func (j *judge) volumesDisk() {
	if point := j.machine.Facts.VolumesDisk; point != "" {
		j.findings = append(j.findings, MissingVolumesDisk(j.machine.Node.Name, j.cluster.VolumesDir(j.machine.Node), point))
	}
}

// MissingVolumesDisk returns the warning for a node whose volumes directory dir lacks the disk that should be mounted at
// mountPoint.
func MissingVolumesDisk(node, dir, mountPoint string) check.Problem {
	return check.Problem{
		Node: node, Warning: true,
		What: fmt.Sprintf("the disk with its volumes is not mounted at %s, so no volume is made in %s",
			sanitize.Line(mountPoint), dir),
		Remedy: fmt.Sprintf("mount it. If it is lost for good, mount another or none, and run on the machine: "+
			"`install -d -m 700 %s && touch %s`", sanitize.ShellWord(dir), sanitize.ShellWord(dir+"/"+layout.VolumesMark)),
	}
}

// disks asks each file system for what goes below all the paths that it holds, once.
func (j *judge) disks() {
	f := j.machine.Facts
	var shared [][]string // paths by file system
	at := map[uint64]int{}
	for _, path := range slices.Sorted(maps.Keys(f.DiskFree)) {
		device, known := f.FileSystem[path]
		if i, seen := at[device]; known && seen {
			shared[i] = append(shared[i], path)
			continue
		}
		at[device] = len(shared)
		shared = append(shared, []string{path})
	}
	for _, paths := range shared {
		var need int64
		for _, path := range paths {
			need += j.room(path)
		}
		if j.ours {
			need = min(need, ourRoom)
		}
		free := f.DiskFree[paths[0]]
		if free >= need || j.machine.Facts.Layout.FileSystems[paths[0]].ReadOnly {
			continue
		}
		report := j.failNew // full logs or programs must not block the repair of a cluster
		if slices.ContainsFunc(paths, func(path string) bool {
			return path == "/" || path == layout.Home || slices.Contains(layout.DataPaths(), path)
		}) {
			report = j.fail
		}
		for i, path := range paths {
			paths[i] = layout.DataSource(j.cluster.DataDir(j.machine.Node), path)
		}
		also := ""
		if len(paths) > 1 {
			also = ", where " + strings.Join(paths[1:], ", ") + " lie too"
		}
		report(fmt.Sprintf("free some space below %s or grow its file system", paths[0]),
			"%d MiB free below %s, %d MiB are needed%s", free/mib, paths[0], need/mib, also)
	}
}

// room is how many bytes go below path on a bare machine.
func (j *judge) room(path string) int64 {
	switch path {
	case "/":
		return systemRoom
	case layout.Home:
		return homeRoom + j.machine.PayloadBytes
	case j.machine.Facts.Layout.Programs():
		return (unpacked - 1) * j.machine.PayloadBytes
	case layout.CNIPlugins:
		return cniRoom
	case "/run":
		return runRoom
	case layout.PodLogs:
		return logRoom
	case layout.Containerd:
		return runtimeRoom + unpacked*j.machine.PayloadBytes
	case layout.Kubelet:
		return kubeletRoom
	case layout.Etcd:
		if j.machine.Node.Role == config.ControlPlane {
			return etcdRoom
		}
	}
	return 0
}

// imageInodes is about twice the number of files in the bundle's images.
const imageInodes = 20000

// directories returns the directories of [node.Layout.FileSystems] that the node uses, sorted.
func (j *judge) directories() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(j.machine.Facts.Layout.FileSystems)), func(dir string) bool {
		role := j.machine.Node.Role
		return dir == layout.Etcd && role != config.ControlPlane || dir == layout.CNIPlugins && role == config.LoadBalancer
	})
}

// failNew refuses a machine that is not in the cluster yet. For a node it only warns, so that the rest of the cluster
// can still be changed and repaired.
func (j *judge) failNew(remedy, what string, args ...any) {
	j.fail(remedy, what, args...)
	j.findings[len(j.findings)-1].Warning = j.ours || j.machine.FromKubeadm
}

// fileSystems judges the mount options and the type of each file system that the node uses.
func (j *judge) fileSystems() {
	l, dataDirectory := j.machine.Facts.Layout, j.cluster.DataDir(j.machine.Node)
	reported := map[string]bool{}
	for _, dir := range j.directories() {
		fs, source := l.FileSystems[dir], layout.DataSource(dataDirectory, dir)
		point := sanitize.ShellWord(fs.MountPoint)
		runs := slices.Contains([]string{l.Programs(), layout.CNIPlugins, layout.Kubelet}, dir)
		switch {
		case reported[point]:
		case fs.ReadOnly:
			reported[point] = true
			j.failNew("`mount -o remount,rw "+point+"`, and remove ro from its line in /etc/fstab",
				"%s is mounted read-only, and the cluster writes to %s", point, source)
		case fs.NoExec && runs && source == dir && !slices.Contains(l.NoExec, dir):
			reported[point] = true
			j.failNew("`mount -o remount,exec "+point+"`, and remove noexec from its line in /etc/fstab",
				"%s is mounted noexec, and programs run from %s", point, dir)
		}
		if !j.ours && !j.machine.FromKubeadm {
			j.fileSystemType(dir, source, fs)
		}
	}
}

// fileSystemType judges the file system at source, which will hold dir.
// https://docs.kernel.org/filesystems/overlayfs.html#upper-and-lower
func (j *judge) fileSystemType(dir, source string, fs node.FileSystem) {
	remedy := "mount an ext4 or XFS disk there"
	if slices.Contains(layout.DataPaths(), dir) {
		remedy += `, or elsewhere and name it: data_directory = "/data" in the node's block, or --data-directory /data`
	}
	switch {
	case fs.Type == "tmpfs" && dir != layout.PodLogs && dir != "/var/lib/cni":
		j.fail(remedy, "%s is in memory (tmpfs at %s), and a reboot would empty it", source, fs.MountPoint)
	case dir == layout.Containerd && fs.Type == "zfs":
		j.warn(remedy, "%s is on ZFS, where containerd's overlayfs needs OpenZFS 2.2 or later", source)
	case dir == layout.Containerd && fs.Type != "":
		j.fail(remedy, "%s is on %s (%s), where containerd's overlayfs does not work", source, fs.Type, fs.MountPoint)
	case dir == layout.Containerd && fs.Inodes > 0 && fs.FreeInodes < imageInodes:
		j.fail("delete files there, or use a larger file system",
			"%d inodes are free below %s, %d are needed", fs.FreeInodes, source, imageInodes)
	case (dir == layout.Etcd || dir == layout.Kubelet) &&
		!slices.Contains([]string{"", "zfs", "overlay", node.XFSWithoutFtype}, fs.Type):
		j.fail(remedy, "%s is on %s (%s), and needs a local file system", source, fs.Type, fs.MountPoint)
	}
}

// dataDirectory refuses a data directory that has changed, whose disk is missing, that others can write to, or that
// holds their files.
func (j *judge) dataDirectory() {
	l, declared := j.machine.Facts.Layout, j.cluster.DataDir(j.machine.Node)
	installed := cmp.Or(l.DataDirectory, layout.DataDirectory)
	switch {
	case (j.ours && l.Installed || j.machine.FromKubeadm) && declared != l.DataDirectory:
		j.fail(fmt.Sprintf("write data_directory = %q in its node block, or give --data-directory %s; to move the data, "+
			"take the node out of the cluster and add it again", installed, sanitize.ShellWord(installed)),
			"its data is in %s, and data_directory cannot change to %s on an installed node",
			installed, cmp.Or(declared, layout.DataDirectory))
	case l.ForeignMark != "":
		j.fail("unmount that disk, and mount the disk of this node; the node then starts by itself",
			"the disk at its data directory %s is not its own. Its mark says: %s", installed, sanitize.Line(l.ForeignMark))
	case l.MissingDisk != "" && l.Installed:
		j.fail(fmt.Sprintf("mount the disk; the node then starts by itself. If the disk is lost, mount another and run: "+
			"`cd %s && mkdir -m 755 containerd kubelet etcd && echo %s | tee %s %s %s`", sanitize.ShellWord(installed), sanitize.ShellWord(l.OwnMark),
			layout.DataMark("containerd"), layout.DataMark("kubelet"), layout.DataMark("etcd")),
			"the disk of its data directory %s is not mounted", installed)
	case l.EtcdUnbound:
		j.fail(layout.BindEtcdRemedy, "its etcd data is in %s, but is not mounted at %s", installed, layout.Etcd)
	case l.MissingDisk != "":
		j.fail("mount "+sanitize.ShellWord(l.MissingDisk), "/etc/fstab has a disk for its data directory %s, which is not mounted", declared)
	case declared != "" && !l.Installed && l.FileSystems[layout.Kubelet].MountPoint == "/":
		j.warn("if it should be on another disk, mount that first", "its data directory %s is on the root file system", declared)
	}
	used := func(dir string) bool {
		return j.machine.Node.Role == config.ControlPlane || dir != layout.DataSource(cmp.Or(l.DataDirectory, declared), layout.Etcd)
	}
	move := func(dir string) string {
		return "name another data_directory, or move it: `mv --backup=numbered -T " + sanitize.ShellWord(dir) + " " + sanitize.ShellWord(dir+".old") + "`"
	}
	for _, u := range l.UnsafePaths {
		switch {
		case !used(u.Path):
		case u.NoDirectory:
			j.fail(move(u.Path), "%s is a link or a file, and must be a directory", sanitize.Line(u.Path))
		default:
			j.fail(fmt.Sprintf("name another data_directory, or run: `chown -h root %[1]s && chmod go-w %[1]s`", sanitize.ShellWord(u.Path)),
				"another user than root can write to %s, and could become root through the data directory", sanitize.Line(u.Path))
		}
	}
	for _, dir := range l.ForeignData {
		if used(dir) {
			j.fail(move(dir), "%s holds files, which the cluster would use and destroy would delete", dir)
		}
	}
}

// gauges reports the resources that are running out, as doctor does.
func (j *judge) gauges() {
	all, seen := slices.Clone(j.machine.Facts.Gauges), map[string]bool{}
	for _, dir := range j.directories() {
		if fs := j.machine.Facts.Layout.FileSystems[dir]; !fs.ReadOnly && !seen[fs.MountPoint] {
			seen[fs.MountPoint] = true
			all = append(all, node.Gauge{Kind: node.Inodes, Path: sanitize.ShellWord(fs.MountPoint), Used: fs.Inodes - fs.FreeInodes, Total: fs.Inodes})
		}
	}
	for _, g := range all {
		if p, low := gauge.Judge(g); low && p.Warning {
			j.warn(p.Remedy, "%s", p.Message())
		} else if low {
			j.failNew(p.Remedy, "%s", p.Message())
		}
	}
}

// eviction warns of a new node whose kubelet would report disk pressure from its start.
func (j *judge) eviction() {
	f, thresholds := j.machine.Facts, j.cluster.Kubelet.HardEviction(j.machine.Node)
	for _, disk := range [][2]string{{"imagefs.available", layout.Containerd}, {"nodefs.available", layout.Kubelet}} {
		signal, dir := disk[0], disk[1]
		text, isShare := strings.CutSuffix(thresholds[signal], "%")
		percent, err := strconv.ParseFloat(text, 64)
		free := 100 * float64(f.DiskFree[dir]) / float64(f.DiskTotal[dir])
		if !j.ours && isShare && err == nil && free < percent {
			j.warn("free some space, or lower "+signal+" in eviction_hard of the kubelet block",
				"less than %s of the disk of %s is free, so the kubelet would evict pods and accept no new ones", thresholds[signal], dir)
			return
		}
	}
}
