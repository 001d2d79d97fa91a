package schedule

import "time"

// Kind is the kind of a scheduled run: backup or verification.
type Kind int

// The kinds of scheduled runs.
const (
	KindBackup Kind = iota // creates an archive
	KindVerify             // verifies the newest archive
)

// last returns the last successful run of kind k, or nil.
func (k Kind) last(h History) *Run {
	if k == KindVerify {
		return h.Verification
	}
	return h.Backup
}

// history returns a history that holds only t.
func (k Kind) history(t *Run) History {
	switch {
	case k == KindVerify && t.Error != "":
		return History{FailedVerification: t}
	case k == KindVerify:
		return History{Verification: t}
	case t.Error != "":
		return History{FailedBackup: t}
	}
	return History{Backup: t}
}

// RecordStartFailure records in the history file at path that a run on node failed with err before it could start. It does not
// write to etcd, which may be unreachable. It returns the failed run, and any error from writing the file.
func (k Kind) RecordStartFailure(path, node string, err error) (*Run, error) {
	t := &Run{Node: node, Began: time.Now().UTC()}
	t.finish(err)
	return t, updateHistoryFile(path, k.history(t))
}
