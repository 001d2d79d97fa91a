package migrate

import (
	"encoding/json"
	"fmt"
	"time"
)

// StateFiles returns the names of the files in which a state directory had its state, before that became one file.
func StateFiles() []string {
	return []string{
		"applied.json", "nodes.json", "etcd.json", "served.json", "rollout.json", "take-over.json", "rebuild.json",
		"restore.json", "recovery.json", "new-copy.json", "extension.json", "operator.json", "serial.json", "timings.json",
	}
}

// HasNoFormat reports whether marker, the content of a state directory's cluster.json, is from before the directory's format
// had a number.
func HasNoFormat(marker []byte) bool {
	var fields jsonFields
	return json.Unmarshal(marker, &fields) == nil && fields["format"] == nil
}

// progress is what the files of an upgrade, a restore and a recovery have in common.
type progress struct {
	Begun, Finished time.Time
	Base            int64 // the revision at which etcd continues; 0 if it is not chosen yet
}

func (p progress) isUnfinished() bool { return !p.Begun.IsZero() && p.Finished.IsZero() }

// State returns the content of state.json for those of the [StateFiles] that a state directory has. byHand says that the
// directory is that of a node in a cluster that was made by hand. An error names the file that is damaged.
func State(files map[string][]byte, byHand bool) ([]byte, error) {
	old := jsonFields{}
	for name, text := range files {
		old[name] = text
	}
	var restore, recovery progress
	var journal jsonFields
	var takeover struct{ Unfinished bool }
	var cursor struct {
		Cluster, Cached string
		Applied         *struct {
			Serial int64
			Time   time.Time
		}
	}
	var damaged error
	decode := func(name string, value any) {
		if err := old.get(name, value); err != nil && damaged == nil {
			damaged = fmt.Errorf("%s is damaged: %w", name, err)
		}
	}
	for _, name := range StateFiles() {
		decode(name, new(json.RawMessage))
	}
	decode("applied.json", new(jsonFields))
	decode("rollout.json", new(progress))
	decode("restore.json", &restore)
	decode("restore.json", &journal)
	decode("recovery.json", &recovery)
	decode("take-over.json", &takeover)
	decode("serial.json", &cursor)
	if damaged != nil {
		return nil, damaged
	}

	state, unfinished, local := jsonFields{}, jsonFields{}, jsonFields{}
	old.move("applied.json", state, "applied")
	old.move("nodes.json", state, "nodes")
	old.move("etcd.json", state, "members")
	old.move("served.json", state, "served")
	old.move("rollout.json", state, "upgrade")
	old.move("rebuild.json", unfinished, "rebuild")
	old.move("new-copy.json", unfinished, "copy")
	old.move("extension.json", unfinished, "extension")
	old.move("operator.json", local, "operator")
	old.move("timings.json", local, "timings")
	unfinished.set("takeover", takeover.Unfinished)
	if err := moveUpgrade(state, unfinished); err != nil {
		return nil, err
	}
	if err := respellApplied(state); err != nil {
		return nil, err
	}

	// No record has an epoch yet. That of an unfinished operation must be higher, or the record would seem to have ended it.
	epoch, replacesData := restore.Base, true
	switch {
	case restore.isUnfinished(): // it has replaced any recovery, whose file stayed until the end
		epoch = max(epoch, 1)
		journal.move("seeded", journal, "hasData")
		unfinished.set("restore", journal)
	case recovery.isUnfinished():
		epoch = max(epoch+1, recovery.Base, recovery.Begun.UnixMicro())
		old.move("recovery.json", unfinished, "recovery")
	default:
		replacesData = false
	}
	if byHand && !restore.isUnfinished() { // such a restore could neither stop nor clean them
		journal.move("former", local, "former")
	}

	known := jsonFields{}
	known.set("cluster", cursor.Cluster)
	if cursor.Applied != nil {
		known.set("applied", true)
		known.set("serial", cursor.Applied.Serial)
		known.set("time", cursor.Applied.Time)
	}
	if cursor.Cached != "" { // the files may be ahead of that write of the record, so it must not be copied again
		known.set("copied", fmt.Sprintf("%s %d %t", cursor.Cached, epoch, replacesData))
	}
	local.set("cursor", known)
	state.set("epoch", epoch)
	state.set("unfinished", unfinished)
	state.set("local", local)
	return json.Marshal(state)
}
