package clustertest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/checkout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// forge is a repository with a cluster file, whose jobs each get a fresh clone.
type forge struct {
	t    *testing.T
	w    *World
	dir  string
	jobs int
}

func newForge(t *testing.T, w *World, first file) *forge {
	f := &forge{t: t, w: w, dir: filepath.Join(w.Dir, "origin")}
	f.git(w.Dir, "init", "--initial-branch=main", f.dir)
	f.commit(first)
	must(t, f.clone("main").apply(apply.Options{}))
	return f
}

func (f *forge) git(dir string, args ...string) {
	cmd := exec.Command("git", append([]string{"-C", dir, "-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)...)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)
	if out, err := cmd.CombinedOutput(); err != nil {
		f.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

func (f *forge) write(dir string, content file) {
	must(f.t, os.WriteFile(filepath.Join(dir, "cluster.hcl"), []byte(content.text(f.w)), 0o644))
}

func (f *forge) commit(content file) {
	f.write(f.dir, content)
	f.git(f.dir, "add", ".")
	f.git(f.dir, "commit", "--message=change")
}

// propose makes a branch with that file.
func (f *forge) propose(branch string, content file) {
	f.git(f.dir, "switch", "--create", branch, "main")
	f.commit(content)
	f.git(f.dir, "switch", "main")
}

func (f *forge) squash(branch string) {
	f.git(f.dir, "merge", "--squash", branch)
	f.git(f.dir, "commit", "--message="+branch)
}

// ciJob is one clone.
type ciJob struct {
	*forge
	dir  string
	vars map[string]string
}

func (f *forge) clone(branch string, flags ...string) ciJob {
	f.jobs++
	j := ciJob{forge: f, dir: filepath.Join(f.w.Dir, fmt.Sprint("job-", f.jobs))}
	f.git(f.w.Dir, append([]string{"clone", "--branch", branch, "file://" + f.dir, j.dir}, flags...)...)
	return j
}

func (j ciJob) run(o apply.Options, do func(context.Context, *reach.Reach, apply.Options) error) error {
	c, err := config.Read(filepath.Join(j.dir, "cluster.hcl"), config.LoadOptions{NoSSH: true, StateDir: filepath.Join(j.dir, ".slipway"), Vars: j.vars})
	must(j.t, err)
	o.Manifests, o.Checkout = true, checkout.Open(j.t.Context(), c.File, c.InputPaths())
	run := func(ctx context.Context, via *reach.Reach) error { return do(ctx, via, o) }
	return j.w.Run(Command{Name: filepath.Base(j.dir), Cluster: c, Do: run}, Fault{}).Err
}

func (j ciJob) apply(o apply.Options) error { return j.run(o, planAndRun) }

func (j ciJob) plan() (p *plan.Plan) {
	must(j.t, j.run(apply.Options{}, func(ctx context.Context, via *reach.Reach, o apply.Options) (err error) {
		p, err = planApply(ctx, via, o)
		return err
	}))
	return p
}

func wantWarning(t *testing.T, p *plan.Plan, want string) {
	t.Helper()
	if got := strings.Join(p.Warnings, "\n"); p.Empty() || !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("the plan has the warnings %q, want %q; it is empty: %t", got, want, p.Empty())
	}
}

func TestPullRequests(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		first := declare("cp-1 cp-2 cp-3 w-1 w-2")
		upgraded := first
		upgraded.version = addPatch(t, w, first.version)
		smaller := upgraded
		smaller.nodes = "cp-1 cp-2 cp-3 w-1"
		f := newForge(t, w, first)
		merge := func(branch string, content file) {
			f.propose(branch, content)
			saved := f.clone(branch).plan()
			wantWarning(t, saved, "")
			f.squash(branch)
			must(t, f.clone("main").apply(apply.Options{Saved: saved}))
			w.CheckStaged(content.version, nil, strings.Fields(content.nodes)...)
		}
		merge("upgrade", upgraded)
		merge("removal", smaller)
		stale := smaller
		stale.extra = `component "kube-scheduler" { flags = { v = "3" } }`
		f.propose("stale", stale)
		merge("revert", upgraded)

		saved := f.clone("stale").plan()
		wantWarning(t, saved, "it lacks the commit of the last apply")
		wantWarning(t, saved, `undoes these changes: node "w-2"`)
		f.commit(stale) // a merge that has lost the revert
		if err := f.clone("main").apply(apply.Options{Saved: saved}); !errors.As(err, new(*apply.RevertError)) {
			t.Fatalf("the saved plan of the stale branch ends with %v, want a refusal", err)
		}
		must(t, f.clone("main").apply(apply.Options{Saved: saved, Overrule: strconv.FormatInt(saved.Serial, 10)}))
	})
}

// Where git cannot tell what the last apply was made from, a file that sets something back is still noticed.
func TestUnknownSourcesKeepTheProtection(t *testing.T) {
	t.Parallel()
	const undoes = "this file undoes these changes"
	plain, verbose := declare("cp-1"), declare("cp-1")
	plain.extra = `variable "level" { default = "2" }` + "\n" + `component "kube-scheduler" { flags = { v = var.level } }`
	verbose.extra = strings.Replace(plain.extra, `"2"`, `"3"`, 1)
	for name, play := range map[string]func(*forge) ciJob{
		"edits": func(f *forge) ciJob {
			j := f.clone("main")
			f.write(j.dir, verbose)
			must(f.t, j.apply(apply.Options{}))
			return f.clone("main")
		},
		"variables": func(f *forge) ciJob {
			j := f.clone("main")
			j.vars = map[string]string{"level": "3"}
			must(f.t, j.apply(apply.Options{}))
			return f.clone("main")
		},
		"a shallow clone": func(f *forge) ciJob {
			f.commit(verbose)
			must(f.t, f.clone("main").apply(apply.Options{}))
			f.commit(plain)
			return f.clone("main", "--depth=1")
		},
	} {
		t.Run(name, func(t *testing.T) {
			Test(t, func(t *testing.T, w *World) {
				p := play(newForge(t, w, plain)).plan()
				if wantWarning(t, p, undoes); p.LacksCommit {
					t.Error("the plan claims to know that a commit is lacking")
				}
			})
		})
	}
}
