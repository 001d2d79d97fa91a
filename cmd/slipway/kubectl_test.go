package main

import (
	"strings"
	"testing"
)

func TestHelmActsOnNoStoredRevision(t *testing.T) {
	for line, refused := range map[string]bool{
		"rollback web 1":           true,
		"-n team uninstall web":    true,
		"--debug un web":           true,
		"--namespace=team upgrade": true,
		"test web":                 true,
		"-n test history upgrade":  false,
		"list --all-namespaces":    false,
		"help rollback":            false,
	} {
		if err := guardHelmCommand(strings.Fields(line)); (err != nil) != refused {
			t.Errorf("helm %s: got %v, want a refusal: %t", line, err, refused)
		}
	}
}
