package host

import (
	"bytes"
	"cmp"
	"fmt"
)

// defaultOutputLimit is the default of [LimitedBuffer.Limit], in bytes.
const defaultOutputLimit = 64 << 20

// LimitedBuffer is a writer that collects the output of a command in memory, up to a limit. The limit keeps a compromised
// machine from exhausting the operator's memory. The zero value is ready to use.
type LimitedBuffer struct {
	Limit int // bytes; 0 means 64 MiB
	text  bytes.Buffer
}

// Write appends p. It returns an error, and appends nothing, if that would exceed the limit.
func (a *LimitedBuffer) Write(p []byte) (int, error) {
	if most := cmp.Or(a.Limit, defaultOutputLimit); a.text.Len()+len(p) > most {
		return 0, fmt.Errorf("the answer is larger than %d MiB", most>>20)
	}
	return a.text.Write(p)
}

// Bytes returns everything that was written.
func (a *LimitedBuffer) Bytes() []byte { return a.text.Bytes() }
