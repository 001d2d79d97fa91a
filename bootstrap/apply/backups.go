package apply

import (
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/backups"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/plan"
)

// backupStep returns the step that precedes a deletion of data. Only an apply stops if it fails: the other commands
// delete nothing of the user's manifests or charts, and have no flag to go on.
func (a *Apply) backupStep() []plan.Step {
	return backups.BeforeDeletionStep(a.via, a.options.NoBackup || a.options.kind() != operation.Apply)
}

// lastBackupStep returns the step that leaves a backup in the state directory. After a restore, that is a new one, and
// after a downgrade of etcd, which cannot read the last.
func (a *Apply) lastBackupStep() []plan.Step {
	if a.isRestored() {
		return backups.AfterRestoreStep(a.via)
	}
	if a.etcd.GoesBack() && a.options.CopyBackup {
		return backups.ClosingStep(a.via)
	}
	return step.If(a.options.CopyBackup, backups.CopyStep(a.via))
}

// guardBackupKey refuses an object store whose backups nobody could open once the control planes are lost.
func (a *Apply) guardBackupKey() error {
	b := a.via.Cluster.Backup
	if b == nil || b.S3 == nil || len(b.Recipients) > 0 || a.via.KeepsKeysApart() || a.isRestoredFile() {
		return nil
	}
	return exit.New(exit.Input, "the backup block has s3 and no recipients, and only the control planes would have the key to those backups",
		"make a key with `age-keygen -o backup.key`, and write its public key into recipients")
}
