package vulncheck

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/mod/module"
)

const (
	// DatabaseURL is the URL of the Go vulnerability database.
	DatabaseURL = "https://vuln.go.dev"
	// DatabaseModule is the Go module that the online database is made from.
	DatabaseModule = "golang.org/x/vulndb"
	// maxAge is how old the last change of a current database can be. The online one changes about every week.
	maxAge = 14 * 24 * time.Hour
)

// Database identifies a Go vulnerability database and the date of its last change.
type Database struct {
	Name string    // its URL, or the module with its version
	Date time.Time // of its last change
	url  string
}

func (d Database) String() string { return d.Name + " of " + d.Date.UTC().Format(time.DateOnly) }

// IsOld reports whether the database last changed more than 14 days before now, and so is probably outdated.
func (d Database) IsOld(now time.Time) bool { return now.Sub(d.Date) > maxAge }

// openDatabase finds the database that source names, and its date. A database without a date is an error.
func openDatabase(ctx context.Context, govulncheck, source string) (Database, error) {
	if path, _, _ := strings.Cut(source, "@"); path == DatabaseModule {
		return downloadDatabase(ctx, source)
	}
	if !strings.Contains(source, "://") {
		return Database{}, fmt.Errorf("database %q: expected a URL, %s or %[2]s@VERSION", source, DatabaseModule)
	}
	messages, err := run(ctx, govulncheck, "-db", source, "-mode=query") // a query about no module
	if err != nil {
		return Database{}, fmt.Errorf("database %s cannot be read. To work offline, add VULNDB=%s: %w",
			source, DatabaseModule, err)
	}
	for _, m := range messages {
		if m.Config != nil && !m.Config.Modified.IsZero() {
			return Database{Name: source, Date: m.Config.Modified, url: source}, nil
		}
	}
	return Database{}, fmt.Errorf("database %s is empty or has no date: use %s, a mirror of it, or %s",
		source, DatabaseURL, DatabaseModule)
}

// downloadDatabase has Go fetch the module, or find it in its cache. The entries in the module have no dates, but
// its version has one.
func downloadDatabase(ctx context.Context, source string) (Database, error) {
	if source == DatabaseModule {
		source += "@latest"
	}
	cmd := exec.CommandContext(ctx, "go", "mod", "download", "-json", source)
	cmd.Dir, cmd.Env = os.TempDir(), append(os.Environ(), "GOFLAGS=", "GOWORK=off") // outside any module
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return Database{}, fmt.Errorf("go mod download %s: %w\n%s%s", source, err, out, stderr.String())
	}
	var m struct{ Version, Dir string }
	if err := json.Unmarshal(out, &m); err != nil {
		return Database{}, fmt.Errorf("go mod download %s: %w", source, err)
	}
	date, err := module.PseudoVersionTime(m.Version)
	if err != nil {
		return Database{}, fmt.Errorf("date of %s: %w", source, err)
	}
	entries := url.URL{Scheme: "file", Path: filepath.Join(m.Dir, "data", "osv")}
	return Database{Name: DatabaseModule + "@" + m.Version, Date: date, url: entries.String()}, nil
}
