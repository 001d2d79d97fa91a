package machine

import "errors"

// Ignore returns nil if err matches expected by errors.Is, and err otherwise.
func Ignore(expected, err error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}
