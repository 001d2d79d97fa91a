// Package format checks the version of a stored JSON document. Package migrate converts the earlier ones first.
package format

import (
	"encoding/json"
	"fmt"
)

// Check returns an error unless the JSON object in text has the number want in its field key. Call it before decoding
// text, because another version may have other fields. The error continues a sentence that begins with the document's
// name, and never quotes text.
//
// Text that is not a JSON object passes, so that its decoder reports the damage.
func Check(text []byte, key string, want int) error {
	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil {
		return nil
	}
	var found int
	if json.Unmarshal(fields[key], &found) != nil {
		return fmt.Errorf("has no %s number, and this slipway reads only %s %d", key, key, want)
	}
	if found != want {
		return fmt.Errorf("has %s %d, and this slipway reads only %s %d", key, found, key, want)
	}
	return nil
}
