package store

import "testing"

// LimitObjects lowers the number of objects that a listing may have, until the test ends.
func LimitObjects(t *testing.T, most int) {
	t.Helper()
	was := mostObjects
	mostObjects = most
	t.Cleanup(func() { mostObjects = was })
}
