package schedule

import "time"

// Kind is the kind of a scheduled run: backup or verification.
type Kind int

// The kinds of scheduled runs.
const (
	Making  Kind = iota // creates an archive
	Proving             // verifies the newest archive
)

// last returns the last successful run of kind k, or nil.
func (k Kind) last(h History) *Turn {
	if k == Proving {
		return h.Proven
	}
	return h.Made
}

// history returns a history that holds only t.
func (k Kind) history(t *Turn) History {
	switch {
	case k == Proving && t.Error != "":
		return History{ProofFailed: t}
	case k == Proving:
		return History{Proven: t}
	case t.Error != "":
		return History{MakeFailed: t}
	}
	return History{Made: t}
}

// NotBegun records in the history file at path that a run on node failed with err before it could start. It does not
// write to etcd, which may be unreachable. It returns the failed run, and any error from writing the file.
func (k Kind) NotBegun(path, node string, err error) (*Turn, error) {
	t := &Turn{Node: node, Began: time.Now().UTC()}
	t.finish(err)
	return t, updateHistoryFile(path, k.history(t))
}
