package preflight

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/gauge"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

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
		point := quote(fs.MountPoint)
		runs := slices.Contains([]string{l.Programs(), layout.CNIPlugins, layout.Kubelet}, dir)
		switch {
		case reported[point]:
		case fs.ReadOnly:
			reported[point] = true
			j.failNew("mount -o remount,rw "+point+", and remove ro from its line in /etc/fstab",
				"%s is mounted read-only, and the cluster writes to %s", point, source)
		case fs.NoExec && runs && source == dir && !slices.Contains(l.NoExec, dir):
			reported[point] = true
			j.failNew("mount -o remount,exec "+point+", and remove noexec from its line in /etc/fstab",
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
			"take the node out of the cluster and add it again", installed, quote(installed)),
			"its data is in %s, and data_directory cannot change to %s on an installed node",
			installed, cmp.Or(declared, layout.DataDirectory))
	case l.ForeignMark != "":
		j.fail("unmount that disk, and mount the disk of this node; the node then starts by itself",
			"the disk at its data directory %s is not its own. Its mark says: %s", installed, sanitize.Line(l.ForeignMark))
	case l.MissingDisk != "" && l.Installed:
		j.fail(fmt.Sprintf("mount the disk; the node then starts by itself. If the disk is lost, mount another and run: "+
			"cd %s && mkdir -m 755 containerd kubelet etcd && echo %s | tee %s %s %s", quote(installed), quote(l.OwnMark),
			layout.DataMark("containerd"), layout.DataMark("kubelet"), layout.DataMark("etcd")),
			"the disk of its data directory %s is not mounted", installed)
	case l.EtcdUnbound:
		j.fail(layout.BindEtcdRemedy, "its etcd data is in %s, but is not mounted at %s", installed, layout.Etcd)
	case l.MissingDisk != "":
		j.fail("mount "+quote(l.MissingDisk), "/etc/fstab has a disk for its data directory %s, which is not mounted", declared)
	case declared != "" && !l.Installed && l.FileSystems[layout.Kubelet].MountPoint == "/":
		j.warn("if it should be on another disk, mount that first", "its data directory %s is on the root file system", declared)
	}
	used := func(dir string) bool {
		return j.machine.Node.Role == config.ControlPlane || dir != layout.DataSource(cmp.Or(l.DataDirectory, declared), layout.Etcd)
	}
	move := func(dir string) string {
		return "name another data_directory, or move it: mv --backup=numbered -T " + quote(dir) + " " + quote(dir+".old")
	}
	for _, u := range l.UnsafePaths {
		switch {
		case !used(u.Path):
		case u.NoDirectory:
			j.fail(move(u.Path), "%s is a link or a file, and must be a directory", sanitize.Line(u.Path))
		default:
			j.fail(fmt.Sprintf("name another data_directory, or run: chown -h root %[1]s && chmod go-w %[1]s", quote(u.Path)),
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
			all = append(all, node.Gauge{Kind: node.Inodes, Path: quote(fs.MountPoint), Used: fs.Inodes - fs.FreeInodes, Total: fs.Inodes})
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
	f, thresholds := j.machine.Facts, j.evictionThresholds()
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
