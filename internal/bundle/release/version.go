// Package release reports the version of the running program, signs release files, and decides which bundles to trust.
package release

import (
	"runtime/debug"
)

// Build is the version control information that the Go linker recorded in a program.
type Build struct {
	Version string `json:"version"`          // v1.2.0; between releases one like v1.2.1-0.20261220101500-e4ae77a8a1b2; "unknown" without git
	Commit  string `json:"commit,omitempty"` // whole hash
	Date    string `json:"date,omitempty"`   // of the commit, as RFC 3339
	Changed bool   `json:"changed"`          // the source tree had uncommitted changes
}

// CurrentBuild returns the version and commit of the running program.
func CurrentBuild() Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return Build{Version: "unknown"}
	}
	return BuildFromInfo(info)
}

// BuildFromInfo extracts the version and commit from a program's build information.
func BuildFromInfo(info *debug.BuildInfo) Build {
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
