package main

import (
	"testing"
)

// TestInitIgnoresSlipwayFile: the file of init declares one machine, and is another than the operator's usual one.
func TestInitIgnoresSlipwayFile(t *testing.T) {
	t.Setenv("SLIPWAY_FILE", "prod.hcl")
	cmd, _, err := newRoot().Find([]string{"init"})
	if err != nil {
		t.Fatal(err)
	}
	if err := readEnvironment(cmd); err != nil || cmd.Flags().Changed("file") {
		t.Errorf("init took its file from SLIPWAY_FILE, %v", err)
	}
}
