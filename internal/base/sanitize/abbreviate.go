package sanitize

import "fmt"

// Abbreviate shortens a list for a message. It returns the first limit items and a last one that counts the others,
// such as "and 497 more". A list that would not become shorter is returned whole. Abbreviate does not modify items.
func Abbreviate(items []string, limit int) []string {
	if len(items) <= limit+1 {
		return items
	}
	return append(items[:limit:limit], fmt.Sprintf("and %d more", len(items)-limit))
}
