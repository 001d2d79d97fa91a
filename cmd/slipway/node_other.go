//go:build !linux

package main

import "github.com/spf13/cobra"

// agentVerbs run on the machines, which are Linux ones.
func agentVerbs() []*cobra.Command { return nil }
