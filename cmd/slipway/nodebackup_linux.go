package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/backup"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/layout"
)

// newNodeBackup is what the timer slipway-backup starts on every control plane.
func newNodeBackup() *cobra.Command {
	return turnVerb("backup", "Make an archive, if the schedule says so and it is this machine's turn", func(ctx context.Context) (*schedule.Run, error) {
		return backup.CreateScheduled(ctx, thisVersion(nil).Version)
	})
}

// newNodeVerify is what the timer slipway-verify starts on every control plane.
func newNodeVerify() *cobra.Command {
	return turnVerb("verify", "Prove the newest archive, if the schedule says so and it is this machine's turn", func(ctx context.Context) (*schedule.Run, error) {
		return backup.VerifyScheduled(ctx, proveHere)
	})
}

// proveHere proves an archive with the programs that the machine runs itself, and reads its Secrets with the machine's own keys: those in
// the archive are sealed to others. It unpacks beside the archive, in a folder that is gone with it.
func proveHere(ctx context.Context, path string, keys map[string][]byte, quota int64) (schedule.Verification, error) {
	report, err := verify.Archive(ctx, verify.Options{Path: path, Keys: keys, Programs: layout.FindPrograms(""), Temp: filepath.Dir(path), Quota: quota})
	if err != nil {
		return schedule.Verification{}, err
	}
	if !report.Restored {
		return schedule.Verification{Unverified: report.Unverified}, fmt.Errorf("%w: %s: the next archive will be of the version that runs here; slipway etcd verify proves this one with its own bundle",
			schedule.ErrNotVerified, strings.Join(report.Unverified, "; "))
	}
	return schedule.Verification{Verified: report.Summary(), Unverified: report.Unverified}, nil
}

// turnVerb prints what came of the turn, for the machine's journal.
func turnVerb(use, short string, work func(context.Context) (*schedule.Run, error)) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			turn, err := work(cmd.Context())
			if turn == nil {
				if err == nil {
					cmd.Println("nothing to do: it was done elsewhere since the schedule came round")
				}
				return err
			}
			if told := json.NewEncoder(cmd.OutOrStdout()).Encode(turn); err == nil {
				return told
			}
			return err
		},
	}
}
