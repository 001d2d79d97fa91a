package migrate

import (
	"encoding/json"
	"slices"
)

// Inventory returns a machine's inventory in version 4. Versions 1 to 3 have the same fields, except for some that may be
// empty. Any other text is returned as it is, for its reader to judge.
func Inventory(text []byte) []byte {
	var fields jsonFields
	if json.Unmarshal(text, &fields) != nil || !slices.Contains([]string{"1", "2", "3"}, string(fields["version"])) {
		return text
	}
	fields.set("version", 4)
	migrated, _ := json.Marshal(fields) // never fails: all values were JSON
	return migrated
}

// PathState returns today's spelling of what an inventory says that a path was before.
func PathState(stored string) string {
	if stored == "Absent" { // in inventories of version 2, and in the later ones that were made from those
		return "absent"
	}
	return stored
}

// IsPrerelease reports whether the machine with this inventory was installed by a Slipway from before the first release.
// The version cannot tell, because both have written version 4. Since then, ctr is a link and no program of its own.
func IsPrerelease(inventory []byte) bool {
	type entry struct{ ID string }
	var listed struct{ Entries []entry }
	return json.Unmarshal(inventory, &listed) == nil && slices.ContainsFunc(listed.Entries, func(e entry) bool {
		return e.ID == "binary /usr/local/bin/ctr" || e.ID == "binary /opt/bin/ctr"
	})
}

// IsUnnamedDataMark reports whether line is the mark of source, a directory in a data directory, from the time when marks
// named no node. An empty one was made by hand, after the loss of a disk.
func IsUnnamedDataMark(line, source string) bool {
	return line == "" || line == "Slipway uses and empties "+source+" only while this file is there."
}
