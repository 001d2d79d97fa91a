package store

import "testing"

// LimitObjects lowers the number of objects that a listing may have, until the test ends.
func LimitObjects(t *testing.T, most int) {
	t.Helper()
	was := maxObjects
	maxObjects = most
	t.Cleanup(func() { maxObjects = was })
}
