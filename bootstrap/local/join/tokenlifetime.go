package join

import "time"

const (
	// DefaultTokenLifetime is how long a bootstrap token is valid by default.
	DefaultTokenLifetime = 24 * time.Hour
	// MinTokenLifetime is the shortest --ttl. The cluster needs some seconds to accept a new token.
	MinTokenLifetime = 10 * time.Second
)
