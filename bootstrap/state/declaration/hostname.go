package declaration

import (
	"os"
	"strings"
)

// HostName is this machine's host name in lower case, as its Node has it.
func HostName() (string, error) {
	name, err := os.Hostname()
	return strings.ToLower(name), err
}
