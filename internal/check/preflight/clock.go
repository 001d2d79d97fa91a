package preflight

import "time"

// MaxSkew is the largest accepted difference between the clocks of a machine and of the operator's computer.
const MaxSkew = 10 * time.Second

func (j *judge) clock() {
	if skew := j.machine.Skew; skew.Abs() > MaxSkew {
		j.fail("set up time synchronisation (apt-get install chrony), here or on the machine", "its clock is %s off the operator's: certificates would not be valid yet, or etcd unstable", skew.Round(time.Second))
	}
}
