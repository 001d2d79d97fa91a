package status

// Function is whether the cluster does what users need, as far as that was tried.
type Function struct {
	Writes   bool  `json:"writes"`   // the API accepts them
	Names    Score `json:"names"`    // nodes on which a Service's name resolves
	Services Score `json:"services"` // nodes on which a Service answers
	Paths    Score `json:"paths"`    // from one node's pods to another's
	Ready    int   `json:"ready"`    // nodes; more than Services.Tried if only some were tested
}

// Score is how often a test passed.
type Score struct {
	Passed int `json:"passed"`
	Tried  int `json:"tried"`
}

// Add counts one more.
func (c *Score) Add(passed bool) {
	if c.Tried++; passed {
		c.Passed++
	}
}
