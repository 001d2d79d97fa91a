// Package checkout asks git which commit the operator's files come from, and which commits that contains.
package checkout

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Commit identifies a commit.
type Commit struct {
	ID string `json:"id"`
	// Tree is the ID of its content, which a squash or a rebase may keep.
	Tree string `json:"tree"`
	Time int64  `json:"time"` // when it was committed, in Unix seconds
}

// Short returns the ID as people write it.
func (c Commit) Short() string { return fmt.Sprintf("%.10s", c.ID) }

// Checkout is the working tree that has the cluster file.
type Checkout struct {
	Head      Commit
	IsClean   bool // no tracked file is changed
	IsShallow bool // it may lack commits that Head contains
	// Untracked has the names and digests of the inputs that Head does not determine.
	Untracked []byte

	root string
}

// Open returns the checkout that tracks file. inputs are all files, folders and patterns that the cluster is made from.
// It returns nil if git is missing or fails, or does not track the file.
func Open(ctx context.Context, file string, inputs []string) *Checkout {
	file = resolve(file)
	facts, err := git(ctx, filepath.Dir(file), "rev-parse", "--show-toplevel", "--is-shallow-repository")
	lines := strings.Split(strings.TrimSpace(facts), "\n")
	if err != nil || len(lines) != 2 {
		return nil
	}
	c := &Checkout{root: resolve(lines[0]), IsShallow: lines[1] == "true"}
	head := c.history(ctx, 1)
	if len(head) == 0 {
		return nil
	}
	c.Head = head[0]
	changed, err := git(ctx, c.root, "status", "--porcelain", "--untracked-files=no")
	if err != nil {
		return nil
	}
	tracked, err := c.trackedFiles(ctx)
	if err != nil || !tracked[file] {
		return nil
	}
	c.IsClean, c.Untracked = changed == "", c.describeUntracked(inputs, tracked)
	return c
}

// trackedFiles leaves out those whose changes git was told to overlook.
func (c *Checkout) trackedFiles(ctx context.Context) (map[string]bool, error) {
	list, err := git(ctx, c.root, "ls-files", "-z", "-v", "--recurse-submodules")
	tracked := map[string]bool{}
	for entry := range strings.SplitSeq(list, "\x00") {
		if name, isWatched := strings.CutPrefix(entry, "H "); isWatched {
			tracked[filepath.Join(c.root, name)] = true
		}
	}
	return tracked, err
}

func (c *Checkout) describeUntracked(inputs []string, tracked map[string]bool) []byte {
	var lines []string
	visit := func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			if entry != nil && (entry.Name() == ".git" || entry.Name() == ".slipway") {
				return fs.SkipDir
			}
			return nil //nolint:nilerr // the reader of the input reports that
		}
		if path = resolve(path); !tracked[path] {
			lines = append(lines, fmt.Sprintf("%q %x", strings.TrimPrefix(path, c.root), digest(path)))
		}
		return nil
	}
	for _, input := range inputs {
		matches, _ := filepath.Glob(input) // a name that is no pattern stands for itself
		for _, path := range append(matches, input) {
			_ = filepath.WalkDir(resolve(path), visit) // visit never fails
		}
	}
	slices.Sort(lines)
	return []byte(strings.Join(slices.Compact(lines), "\n"))
}

// digest returns nil for what is no readable file.
func digest(path string) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return nil
	}
	return sum.Sum(nil)
}

// resolve returns the absolute path without symbolic links, as far as it exists.
func resolve(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if direct, err := filepath.EvalSymlinks(path); err == nil {
		return direct
	}
	return path
}

var objectID = regexp.MustCompile(`^[0-9a-f]{40,64}$`)

// Contains reports whether the history of Head has that commit. A later one with the same content also counts, if it is
// among the last thousand. An earlier one does not: the commit may be a revert.
func (c *Checkout) Contains(ctx context.Context, commit Commit) bool {
	if !objectID.MatchString(commit.ID) {
		return false
	}
	if _, err := git(ctx, c.root, "merge-base", "--is-ancestor", commit.ID, c.Head.ID); err == nil {
		return true
	}
	return slices.ContainsFunc(c.history(ctx, 1000), func(own Commit) bool { return own.Tree == commit.Tree && own.Time > commit.Time })
}

// history returns the last commits, or none if git fails.
func (c *Checkout) history(ctx context.Context, most int) (commits []Commit) {
	list, _ := git(ctx, c.root, "rev-list", fmt.Sprint("--max-count=", most), "--format=%H %T %ct", "HEAD", "--")
	for line := range strings.Lines(list) {
		var commit Commit
		if _, err := fmt.Sscan(line, &commit.ID, &commit.Tree, &commit.Time); err == nil { // others are headers
			commits = append(commits, commit)
		}
	}
	return commits
}

// git changes nothing in the repository, and fetches nothing.
func git(ctx context.Context, dir string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", append([]string{"-C", dir, "-c", "core.fsmonitor=false"}, args...)...)
	cmd.Env = append(os.Environ(), "GIT_OPTIONAL_LOCKS=0", "GIT_NO_LAZY_FETCH=1")
	out, err := cmd.Output()
	return string(out), err
}
