package statedir

import "time"

const timingsName = "timings"

// Timing is how long one stage of a run took.
type Timing struct {
	Stage   string        `json:"stage"`
	Node    string        `json:"node,omitempty"` // "" for the stage as a whole
	Started time.Time     `json:"started"`
	Took    time.Duration `json:"took"` // nanoseconds
}

// PutTimings replaces the stored stage durations with t.
func (d *Dir) PutTimings(t []Timing) error { return d.Put(timingsName, t) }

// Timings returns the stage durations that [Dir.PutTimings] stored last, or nil if there are none.
func (d *Dir) Timings() ([]Timing, error) {
	var out []Timing
	_, err := d.Get(timingsName, &out)
	return out, err
}
