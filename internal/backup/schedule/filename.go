package schedule

import (
	"regexp"
	"time"
)

// Extension is the file name extension of archives.
const Extension = ".slipway"

// ArchiveName returns the file name for an archive of cluster that was taken at the given time. writer is the etcd cluster
// ID, or "". It keeps the names of a cluster and a restored copy apart in a shared store.
func ArchiveName(cluster string, taken time.Time, writer string) string {
	if writer != "" {
		writer = "-" + writer
	}
	return cluster + "-" + taken.UTC().Format(stamp) + writer + Extension
}

// ParseArchiveTime returns the time in a file name from [ArchiveName]. It returns false for any other name.
func ParseArchiveTime(name string) (time.Time, bool) {
	found := named.FindStringSubmatch(name)
	if found == nil {
		return time.Time{}, false
	}
	at, err := time.Parse(stamp, found[1])
	return at, err == nil
}

var named = regexp.MustCompile(`-(\d{8}T\d{6}Z)(-[0-9a-f]+)?\` + Extension + `$`)

const stamp = "20060102T150405Z"
