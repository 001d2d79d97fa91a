package status

// FunctionalTests holds the results of the functional tests: API writes, DNS, Services and traffic between pods.
type FunctionalTests struct {
	Writes   bool  `json:"writes"`   // the API accepts writes and admits a new pod
	Names    Score `json:"names"`    // nodes on which a Service's name resolves
	Services Score `json:"services"` // nodes on which a Service answers
	Paths    Score `json:"paths"`    // pings from one node's pods to another's
	Ready    int   `json:"ready"`    // Ready nodes; a large cluster is tested on a sample of them
}

// Score counts how many attempts of a test were made, and how many passed.
type Score struct {
	Passed int `json:"passed"`
	Tried  int `json:"tried"`
}

// Add records one attempt and whether it passed.
func (c *Score) Add(passed bool) {
	if c.Tried++; passed {
		c.Passed++
	}
}
