package preflight

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/config"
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
// from each other every 100 ms. https://etcd.io/docs/v3.6/faq/#what-does-the-etcd-warning-failed-to-send-out-heartbeat-on-time-mean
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
	what := fmt.Sprintf("its disk is slow for etcd: 99 of 100 small writes to /var/lib/etcd are synced within %s, and that should be 10ms", took.Round(time.Millisecond))
	if took > tooSlowSync && !j.cluster.Etcd.AllowSlowDisk {
		j.fail(remedy+", try again when the machine has less to do, or write etcd { allow_slow_disk = true }", "%s", what)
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
			"install -D /dev/null '%s'", strings.ReplaceAll(dir+"/"+layout.VolumesMark, "'", `'\''`)),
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
