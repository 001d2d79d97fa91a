package checkout

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// repository has the committed files cluster.hcl and addons/a.yaml.
type repository struct {
	t   *testing.T
	dir string
}

func newRepository(t *testing.T) repository {
	r := repository{t, t.TempDir()}
	r.sh("git init -b main; mkdir addons; echo 1 >cluster.hcl; echo a >addons/a.yaml; echo '*.secret.yaml' >.gitignore; git add .; git commit -m first")
	return r
}

func (r repository) sh(script string) {
	r.t.Helper()
	cmd := exec.Command("sh", "-ec", "git() { command git -c user.name=test -c user.email=test@example.com \"$@\"; }; "+script)
	cmd.Dir, cmd.Env = r.dir, append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

func (r repository) open(file string) *Checkout {
	file = filepath.Join(r.dir, file)
	return Open(r.t.Context(), file, []string{file, filepath.Join(r.dir, "addons/*.yaml")})
}

func TestWhatTheCommitDetermines(t *testing.T) {
	for script, want := range map[string]struct{ isClean, hasUntracked bool }{
		"touch cluster.plan":           {isClean: true},
		"echo 2 >cluster.hcl":          {},
		"rm addons/a.yaml":             {},
		"echo b >addons/b.yaml":        {isClean: true, hasUntracked: true},
		"echo b >addons/b.secret.yaml": {isClean: true, hasUntracked: true},
		"git update-index --assume-unchanged addons/a.yaml; echo b >addons/a.yaml": {isClean: true, hasUntracked: true},
	} {
		r := newRepository(t)
		r.sh(script)
		if c := r.open("cluster.hcl"); c.IsClean != want.isClean || len(c.Untracked) > 0 != want.hasUntracked {
			t.Errorf("after %s: clean is %t, and untracked is %q; want %+v", script, c.IsClean, c.Untracked, want)
		}
	}
}

func TestEqualUntrackedFilesOfTwoClones(t *testing.T) {
	a, b := newRepository(t), newRepository(t)
	a.sh("echo x >addons/b.secret.yaml")
	for content, same := range map[string]bool{"x": true, "y": false} {
		b.sh("echo " + content + " >addons/b.secret.yaml")
		if bytes.Equal(a.open("cluster.hcl").Untracked, b.open("cluster.hcl").Untracked) != same {
			t.Errorf("with the content %s, want equality to be %t", content, same)
		}
	}
}

func TestUntrackedFileHasNoCheckout(t *testing.T) {
	r := newRepository(t)
	r.sh("touch other.hcl")
	if c := r.open("other.hcl"); c != nil {
		t.Errorf("got %+v", c)
	}
}

func TestContains(t *testing.T) {
	r := newRepository(t)
	first := r.open("cluster.hcl").Head
	r.sh("git switch -c branch; echo 2 >cluster.hcl; git commit -am second")
	branch := r.open("cluster.hcl").Head
	want := func(commit Commit, contained bool) {
		t.Helper()
		if r.open("cluster.hcl").Contains(t.Context(), commit) != contained {
			t.Errorf("want Contains of %v to be %t", commit, contained)
		}
	}
	r.sh("git switch main")
	want(first, true)
	want(branch, false)
	want(Commit{ID: "HEAD", Tree: "HEAD"}, false)
	r.sh("git merge --squash branch; export GIT_COMMITTER_DATE=2099-01-01T00:00:00Z; git commit -m squashed; echo 3 >cluster.hcl; git commit -am third")
	want(branch, true)
	r.sh("git branch stale; export GIT_COMMITTER_DATE=2099-01-02T00:00:00Z; git revert --no-edit HEAD")
	revert := r.open("cluster.hcl").Head
	r.sh("git switch stale")
	want(revert, false)
}

func TestJobHasNoToken(t *testing.T) {
	t.Setenv("GITHUB_RUN_ID", "")
	t.Setenv("CI_JOB_URL", "https://user:token@ci.example.com/jobs/7?token=x")
	if got, want := Job(), "https://ci.example.com/jobs/7"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
