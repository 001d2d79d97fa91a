//go:build linux

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

var writesResult = regexp.MustCompile(`(?m)^\s*writeResult\(t, "([a-z-]+)"`)

// TestResultsHaveWriters checks that a command writes each page of docs/results. A page without one goes stale unseen.
func TestResultsHaveWriters(t *testing.T) {
	exceptions := []string{
		"torture-overview.md",                          // written by cmd/torture
		"random.md",                                    // written by test/random
		"qualify.md",                                   // written by cmd/qualify
		"drill-upgrade.html", "drill-quorum-loss.html", // examples for docs/manual/drills.md
	}
	tests, err := filepath.Glob("../../test/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	var written []string
	for _, path := range tests {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, call := range writesResult.FindAllStringSubmatch(string(text), -1) {
			written = append(written, call[1]+".md")
		}
	}
	pages, err := os.ReadDir("../../docs/results")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range pages {
		if !slices.Contains(written, p.Name()) && !slices.Contains(exceptions, p.Name()) {
			t.Errorf("docs/results/%s is not the page of a test's usual run: write it with writeResult in test/, or delete it", p.Name())
		}
	}
	for _, name := range exceptions {
		if !slices.ContainsFunc(pages, func(p os.DirEntry) bool { return p.Name() == name }) {
			t.Errorf("docs/results/%s does not exist: remove it from the exceptions", name)
		}
	}
}
