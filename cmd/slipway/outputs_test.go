package main

import (
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/slipway/slipway/bootstrap/kubeconfig"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/plan"
)

// TestAnOutputReplacesOnlyItsOwnKind tries each kind of output on each kind of file, also through a link.
func TestAnOutputReplacesOnlyItsOwnKind(t *testing.T) {
	const none, all = "", "*"
	dir, kinds := t.TempDir(), map[string]string{} // by path
	add := func(name, kind string, write func(path string) error) {
		path := filepath.Join(dir, name)
		if err := errors.Join(write(path), os.Symlink(path, path+".link")); err != nil {
			t.Fatal(err)
		}
		kinds[path], kinds[path+".link"] = kind, kind
	}
	text := func(text string) func(string) error {
		return func(path string) error { return os.WriteFile(path, []byte(text), 0o600) }
	}
	read := func(path string) string {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	add("empty", all, text(""))
	add("notes", none, text("buy milk\n"))
	add("comment", none, text("# to do\n"))
	add("values.yaml", none, text("replicas: 3\n"))
	add("pod.yaml", none, text("apiVersion: v1\nkind: Pod\n"))
	add("state.json", none, text(`{"format": 1}`))
	add("nodes.hcl", none, text("node \"a\" {\n}\n"))
	add("folder", none, func(path string) error { return os.Mkdir(path, 0o700) })
	add("pipe", none, func(path string) error { return syscall.Mkfifo(path, 0o600) })
	add("device", none, func(path string) error { return os.Symlink(os.DevNull, path) })
	add("dangling", none, func(path string) error { return os.Symlink("gone", path) })
	add("c.hcl", "cluster file", text("# mine\ncluster \"prod\" {\n  unfinished =\n"))
	add("admin.conf", "kubeconfig", text("apiVersion: v1\nkind: Config\n"))
	add("plan", "saved plan", func(path string) error { return writePlan(path, storedPlan{Plan: &plan.Plan{}}) })
	add("report.json", "report", func(path string) error { return writeReport(path, &report.Report{}) })
	add("report.html", "report", func(path string) error { return writeReport(path, &report.Report{}) })
	add("db", none, func(path string) error {
		db, err := bbolt.Open(path, 0o600, nil)
		if err != nil {
			return err
		}
		return db.Close()
	})
	sum := sha256.Sum256([]byte(read(filepath.Join(dir, "db"))))
	add("snapshot", "snapshot of etcd", text(read(filepath.Join(dir, "db"))+string(sum[:])))
	backups, _ := filepath.Glob("../../internal/migrate/testdata/backup/*.slipway")
	if len(backups) == 0 {
		t.Fatal("found no backups of earlier versions")
	}
	for _, path := range backups {
		add(filepath.Base(path), "backup", text(read(path)))
	}
	for _, o := range []safefile.Output{
		planOutput(), clusterFileOutput(), logOutput(), reportOutput(), manPageOutput(), supportBundleOutput(),
		snapshotOutput(), backupOutput(), bundleOutput(), kubeconfig.Output(),
	} {
		for path, kind := range kinds {
			err := o.Check(path)
			if isOwn := kind == o.Name || kind == all; isOwn && err != nil {
				t.Errorf("a %s over %s: got %v, want it replaced", o.Name, filepath.Base(path), err)
			} else if !isOwn && (err == nil || exit.Code(err) != exit.Input) {
				t.Errorf("a %s over %s: got %v, want a refusal of the input", o.Name, filepath.Base(path), err)
			}
		}
	}
}
