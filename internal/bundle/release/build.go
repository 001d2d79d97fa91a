// Package release tells which release this program is, and who has signed a file.
package release

import (
	"runtime/debug"
)

// Build is what the Go linker wrote into a program about its source.
type Build struct {
	Version string `json:"version"`          // v1.2.0; between releases one like v1.2.1-0.20261220101500-e4ae77a8a1b2; "unknown" without git
	Commit  string `json:"commit,omitempty"` // whole hash
	Date    string `json:"date,omitempty"`   // of the commit, as RFC 3339
	Changed bool   `json:"changed"`          // it contains changes that no commit has
}

// This is the running program.
func This() Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return Build{Version: "unknown"}
	}
	return Of(info)
}

// Of takes the Build out of what Go knows of a program.
func Of(info *debug.BuildInfo) Build {
	b := Build{Version: info.Main.Version}
	if b.Version == "" || b.Version == "(devel)" {
		b.Version = "unknown"
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Commit = s.Value
		case "vcs.time":
			b.Date = s.Value
		case "vcs.modified":
			b.Changed = s.Value == "true"
		}
	}
	return b
}
