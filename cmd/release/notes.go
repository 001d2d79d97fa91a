package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const notesFile = "RELEASE-NOTES.md"

// writeNotes says what the release is, and which known flaws it has.
func (m *maker) writeNotes(context.Context) error {
	var out strings.Builder
	if m.trial {
		out.WriteString("# TRIAL: do not publish, and do not use in production\n\nThis release was made for a test. It may have known flaws, and changes that no commit has.\n\n")
	}
	versions := strings.Join(m.kubernetes, ", ")
	if m.onlyBundle == "" {
		fmt.Fprintf(&out, "# Slipway %s\n\nIt has bundles for Kubernetes %s.\n", m.build.Version, versions)
	} else {
		fmt.Fprintf(&out, "# Bundle for Kubernetes %s\n\nIt was made with Slipway %s. `slipway bundle inspect` shows which Slipway it needs.\n", versions, m.build.Version)
	}
	if m.build.Commit != "" {
		fmt.Fprintf(&out, "The source is commit %s.\n", m.build.Commit)
	}
	out.WriteString("\n## Known flaws\n\n")
	if m.flaws == nil {
		out.WriteString("This release was not checked for known flaws.\n")
	} else {
		out.WriteString("govulncheck has checked all Go programs. It does not check Debian's packages or the C libraries in runc.\n\n")
		out.WriteString(m.flaws.Markdown())
	}
	return os.WriteFile(filepath.Join(m.dir, notesFile), []byte(out.String()), 0o644)
}
