package migrate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
)

// jsonFields is a JSON object whose values keep their bytes. Revisions of etcd do not fit a float64.
type jsonFields map[string]json.RawMessage

// set stores value under key.
func (f jsonFields) set(key string, value any) {
	f[key], _ = json.Marshal(value) // never fails: all values are plain data, or were JSON
}

// get decodes the value of key into value, which stays as it is if the key is missing or null.
func (f jsonFields) get(key string, value any) error {
	if f[key] == nil || string(f[key]) == "null" {
		return nil
	}
	return json.Unmarshal(f[key], value)
}

// move gives the value of key, if it has one, to the key name of to.
func (f jsonFields) move(key string, to jsonFields, name string) {
	if value := f[key]; value != nil {
		delete(f, key)
		to[name] = value
	}
}

// Record returns the cluster's record in format 2. Text that is not of format 1 is returned as it is, for its reader to
// judge. The caller must have checked the MAC. The error continues a sentence that begins with "the record".
func Record(text []byte) ([]byte, error) {
	var r jsonFields
	if isFirst := json.Unmarshal(text, &r) == nil && string(r["format"]) == "1"; !isFirst {
		return text, nil
	}
	if err := rearrangeRecord(r); err != nil {
		return nil, fmt.Errorf("has format 1, but none of its layouts: %w", err)
	}
	r.set("format", 2)
	return json.Marshal(r)
}

// rearrangeRecord gives r the layout of format 2. Two layouts have the number 1. The later one is that of format 2
// already, and has none of the fields that are moved here.
func rearrangeRecord(r jsonFields) error {
	state, unfinished := jsonFields{}, jsonFields{}
	var history []jsonFields
	if err := cmp.Or(r.get("state", &state), state.get("unfinished", &unfinished), r.get("history", &history)); err != nil {
		return err
	}
	r.move("unfinished", unfinished, "apply")
	state.move("takingOver", unfinished, "takeover")
	state.move("rebuild", unfinished, "rebuild")
	if err := cmp.Or(moveUpgrade(state, unfinished), respellApplied(state), nestSSHPorts(state)); err != nil {
		return err
	}
	if entry := lastOverSSH(append(history, r)); entry != nil {
		r.set("overSSH", entry) // its reader ignores the fields that belong to no entry
	}
	state.set("unfinished", unfinished)
	r.set("state", state)
	return nil
}

// moveUpgrade files the last change of version as unfinished, or as finished.
func moveUpgrade(state, unfinished jsonFields) error {
	var change progress
	if err := state.get("upgrade", &change); err != nil {
		return err
	}
	if change.isUnfinished() {
		state.move("upgrade", unfinished, "upgrade")
	} else {
		state.move("upgrade", state, "upgraded")
	}
	return nil
}

// respellApplied writes the settings of the pod network as the cluster file does today.
func respellApplied(state jsonFields) error {
	var applied jsonFields
	if err := state.get("applied", &applied); err != nil || applied == nil {
		return err
	}
	for _, key := range []string{"plugin", "pods"} {
		switch string(applied[key]) {
		case `"none"`:
			applied.set(key, "false")
		case `"flannel"`:
			applied.set(key, "slipway")
		}
	}
	state.set("applied", applied)
	return nil
}

// nestSSHPorts moves the port of each node into its SSH settings.
func nestSSHPorts(state jsonFields) error {
	var nodes []jsonFields
	if err := state.get("nodes", &nodes); err != nil || nodes == nil {
		return err
	}
	for _, n := range nodes {
		if port := n["sshPort"]; port != nil {
			n.set("ssh", jsonFields{"Port": port})
		}
	}
	state.set("nodes", nodes)
	return nil
}

// lastOverSSH returns the entry of the earlier layout that has last applied the settings, or nil if that command ran on a
// node. Only such entries have the field "bundle". That of a restore does not tell where it ran.
func lastOverSSH(entries []jsonFields) jsonFields {
	for _, e := range slices.Backward(entries) {
		switch command := string(e["command"]); {
		case e["bundle"] == nil, command == `"restore"`:
		case command == `"init"`:
			return nil
		default:
			return e
		}
	}
	return nil
}

// LockCommand returns today's name of the command that a control plane has stored with its lock.
func LockCommand(stored string) string {
	if stored == "restore" {
		return "backup restore"
	}
	return stored
}
