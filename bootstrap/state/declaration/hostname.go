package declaration

import (
	"os"
	"strings"
)

// HostName returns this machine's host name in lower case, which is the default name of its Node.
func HostName() (string, error) {
	name, err := os.Hostname()
	return strings.ToLower(name), err
}
