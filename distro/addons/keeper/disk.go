package keeper

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// TaskVariable is the environment variable that holds a watcher's [Task] as JSON.
const TaskVariable = "SLIPWAY_WATCH"

// Task is what a watcher has to know.
type Task struct {
	Eviction Eviction `json:"eviction"`
	Folders  []string `json:"folders"` // names of the deleted volumes' folders, oldest first
}

// Eviction says what a kubelet needs free, as Slipway's config.Eviction writes it.
type Eviction struct {
	NodeFS  thresholds `json:"nodefs"`
	ImageFS thresholds `json:"imagefs"`
}

type thresholds struct {
	Bytes  threshold `json:"bytes"`
	Inodes threshold `json:"inodes"`
}

// threshold is the larger of a share and an amount.
type threshold struct {
	Percent float64 `json:"percent,omitempty"`
	Amount  int64   `json:"amount,omitempty"`
}

func (t threshold) of(total int64) int64 { return max(t.Amount, int64(float64(total)*t.Percent/100)) }

// room is an amount of disk.
type room struct{ bytes, inodes int64 }

// disk is a file system. One without a fixed number of inodes has none in total.
type disk struct{ total, free room }

// margin is the room that pods can fill while volumes are erased: a twentieth of the disk, up to a limit.
func (d disk) margin() room {
	return room{min(d.total.bytes/20, 4<<30), min(d.total.inodes/20, 100_000)}
}

// isSame compares sizes, because an overlay and a subvolume have device numbers of their own. The datasets of a pool
// differ in size, and share what is free.
func (d disk) isSame(other disk) bool {
	return d.total.bytes == other.total.bytes || d.free.bytes == other.free.bytes
}

// reserve returns what must stay free on d. On a disk that the kubelet does not watch, that is only the margin.
func (e Eviction) reserve(d, nodeFS, imageFS disk) room {
	var evicts room
	raise := func(t thresholds) {
		evicts = room{max(evicts.bytes, t.Bytes.of(d.total.bytes)), max(evicts.inodes, t.Inodes.of(d.total.inodes))}
	}
	if d.isSame(nodeFS) {
		raise(e.NodeFS)
	}
	if d.isSame(imageFS) {
		raise(e.ImageFS)
	}
	return room{evicts.bytes + d.margin().bytes, min(evicts.inodes+d.margin().inodes, d.total.inodes)}
}

func measure(path string) (disk, error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil {
		return disk{}, &fs.PathError{Op: "statfs", Path: path, Err: err}
	}
	size := int64(s.Bsize)
	return disk{room{int64(s.Blocks) * size, int64(s.Files)}, room{int64(s.Bavail) * size, int64(s.Ffree)}}, nil
}

// Watch runs in a pod. It waits until the disk of dir is nearly full, and ends with a termination message that says how
// many of the task's folders must go.
func Watch(dir string, task Task) error {
	// The kubelet keeps the file of that message in its own directory, and containerd the container's root in its.
	nodeFS, nodeErr := measure(corev1.TerminationMessagePathDefault)
	imageFS, imageErr := measure("/")
	d, err := measure(dir)
	if err := errors.Join(nodeErr, imageErr, err); err != nil {
		return err
	}
	reserve := task.Eviction.reserve(d, nodeFS, imageFS)
	for d.free.bytes >= reserve.bytes && d.free.inodes >= reserve.inodes {
		time.Sleep(time.Second)
		if d, err = measure(dir); err != nil {
			return err
		}
	}
	count := countToFree(dir, task.Folders, room{reserve.bytes - d.free.bytes, reserve.inodes - d.free.inodes})
	return os.WriteFile(corev1.TerminationMessagePathDefault, []byte(strconv.Itoa(count)), 0o644)
}

// countToFree returns how many of the first folders hold what is lacking. It stops at one that it cannot read, so the
// number is never too high.
func countToFree(dir string, folders []string, lacking room) int {
	enough := errors.New("enough")
	for i, folder := range folders {
		err := filepath.WalkDir(filepath.Join(dir, folder), func(path string, _ fs.DirEntry, err error) error {
			var s syscall.Stat_t
			if err := errors.Join(err, syscall.Lstat(path, &s)); err != nil {
				return err
			}
			if lacking = (room{lacking.bytes - s.Blocks*512, lacking.inodes - 1}); lacking.bytes <= 0 && lacking.inodes <= 0 {
				return enough
			}
			return nil
		})
		if err != nil {
			return i + 1
		}
	}
	return len(folders)
}
