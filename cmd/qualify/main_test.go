//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/lab/labtest"
)

func TestEachBenchmarkIsAPart(t *testing.T) {
	all, err := parts("../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []part{
		{"TestBench", "make bench RUN='^TestBench$$'"},
		{"TestBenchUpgrade", "make bench RUN='^TestBenchUpgrade$$'"},
	} {
		if !slices.Contains(all, want) {
			t.Errorf("%v is missing from %v", want, all)
		}
	}
	if _, err := parts(t.TempDir()); err == nil {
		t.Error("a tree without benchmarks was accepted")
	}
}

func TestRunsResume(t *testing.T) {
	root := t.TempDir()
	shell := func(script string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir = root
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	shell(`mkdir -p docs/results; echo 1 >code; git init -q; git add .; git -c user.name=a -c user.email=a@example.com commit -qm first`)
	t.Setenv("RUN", "TestOne")
	r := runner{root: root, out: t.Output(), parts: []part{
		{"late", "test -e docs/results/repaired || ! echo 'Error: a | b'"}, {"whole", `test -z "$RUN"`}, {"editor", "test ! -e docs/results/edit || echo 3 >code"},
	}}
	expect := func(problem, attempts string) {
		t.Helper()
		if err := r.run(t.Context()); (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) {
			t.Fatalf("%v, want %q", err, problem)
		}
		text, err := os.ReadFile(filepath.Join(root, labtest.QualifyPage))
		var got []string
		for _, row := range regexp.MustCompile(`(?m)^\| (\w+) \| \d.* \| \W*(\w+)(?:\*\*: a &#124; b)? \|$`).FindAllStringSubmatch(string(text), -1) {
			got = append(got, row[1]+" "+row[2])
		}
		if err != nil || strings.Join(got, ", ") != attempts {
			t.Fatalf("want %s: %v\n%s", attempts, err, text)
		}
	}
	const first = "late failed, whole passed, editor passed"
	expect("on this code: late.", first)
	shell("touch docs/results/repaired")
	expect("", first+", late passed")
	expect("", first+", late passed")

	// After a fix, only what it can affect runs again. The same command continues the run.
	r.affects = "late|who"
	expect("leave AFFECTS out", first+", late passed")
	shell("echo fixed >code")
	const second = first + ", late passed, late passed"
	expect("", second)
	expect("", second)
	r.affects = "whole" // it was mistyped
	expect("", second+", whole passed")
	r.affects = "editor"
	shell("echo fixed again >code")
	expect("", second+", whole passed, editor passed")

	r.affects = ""
	shell("echo 2 >code; touch docs/results/edit")
	expect("the code has changed", second+", whole passed, editor passed, late passed, whole passed, editor interrupted")
}
