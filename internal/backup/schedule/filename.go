package schedule

import (
	"regexp"
	"time"
)

// Extension is how archives are called.
const Extension = ".slipway"

// FileName is how an archive of that cluster and time is called. By the writer, archive.Etcd's Cluster or "", a cluster and a copy of it that put
// archives into one place at one time do not want the same name.
func FileName(cluster string, taken time.Time, writer string) string {
	if writer != "" {
		writer = "-" + writer
	}
	return cluster + "-" + taken.UTC().Format(stamp) + writer + Extension
}

// TimeOf is the time in a name that FileName gives.
func TimeOf(name string) (time.Time, bool) {
	found := named.FindStringSubmatch(name)
	if found == nil {
		return time.Time{}, false
	}
	at, err := time.Parse(stamp, found[1])
	return at, err == nil
}

var named = regexp.MustCompile(`-(\d{8}T\d{6}Z)(-[0-9a-f]+)?\` + Extension + `$`)

const stamp = "20060102T150405Z"
