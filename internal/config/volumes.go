package config

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Volumes is the volumes block: the settings of persistent volumes on the nodes' own disks.
type Volumes struct {
	Disabled  bool   // the cluster has no StorageClass for local volumes
	Directory string // absolute path of the data on each node; [Node.Volumes] overrides it

	// KeepDeleted is nil for the default. See [Volumes.TimeKept].
	KeepDeleted *time.Duration
}

// defaultVolumes is the default directory of local volumes. It is outside of Slipway's own directory, because volumes
// outlive the cluster.
const defaultVolumes = "/var/lib/volumes"

// TimeKept returns how long the data of a deleted claim stays. With 0 it is erased at once.
func (v Volumes) TimeKept() time.Duration {
	if v.KeepDeleted == nil {
		return 7 * 24 * time.Hour
	}
	return *v.KeepDeleted
}

func readVolumes(s hclfile.Section) Volumes {
	v := Volumes{Disabled: isDisabled(s), Directory: defaultVolumes}
	if dir := volumesDirectory(s, "directory"); dir != "" {
		v.Directory = dir
	}
	if keep, ok := s.Duration("keep_deleted", 0, 10*year); ok {
		v.KeepDeleted = &keep
	}
	return v
}

// volumesDirectory reads a directory for volumes, "" if there is none.
func volumesDirectory(s hclfile.Section, name string) string {
	dir, ok := s.Text(name)
	if !ok {
		return ""
	}
	if problem := checkDirectory(dir, "volumes", defaultVolumes); problem != "" {
		s.Errorf(s.At(name), "Bad directory", "%s.", problem)
	} else if strings.Contains(dir, "$$") {
		s.Errorf(s.At(name), "Bad directory", "The provisioner of volumes gives this path to the kubelet, which turns $$ into $. Name a directory without it.")
	} else if slices.Contains(shared(), path.Clean(dir)) {
		s.Errorf(s.At(name), "Bad directory", "Slipway closes the directory to all users but root, and others need %s. Name one that is for volumes alone, such as %s.", dir, path.Join(dir, "volumes"))
	}
	return path.Clean(dir)
}

// shared returns system directories that must not be used for volumes directly.
func shared() []string {
	return []string{"/bin", "/boot", "/etc", "/home", "/lib", "/lib64", "/media", "/mnt", "/opt", "/root", "/sbin", "/srv", "/usr", "/usr/local", "/var", "/var/lib", "/var/local", "/var/log"}
}

// VolumesDir returns the directory of local volumes on node n: the node's own, or else the cluster's.
func (c *Cluster) VolumesDir(n Node) string {
	if n.Volumes != "" {
		return n.Volumes
	}
	return c.Volumes.Directory
}

func (w writer) volumes(v Volumes) {
	w.settings("volumes", func(b writer) {
		b.disabled(v.Disabled)
		b.text("directory", v.Directory)
		if v.KeepDeleted != nil {
			b.text("keep_deleted", hclfile.FormatDuration(*v.KeepDeleted))
		}
	})
}
