package status

// FunctionalTests holds the results of the functional tests: the API servers, DNS, Services and traffic between pods.
type FunctionalTests struct {
	APITests
	Names    Score `json:"names"`    // nodes on which a Service's name resolves
	Services Score `json:"services"` // nodes on which a Service answers
	Paths    Score `json:"paths"`    // pings from one node's pods to another's
	Ready    int   `json:"ready"`    // Ready nodes; a large cluster is tested on a sample of them
}

// APITests holds the results of the tests that must pass through every ready API server.
type APITests struct {
	Writes   bool  `json:"writes"`   // the API accepts writes and admits a new pod
	Tokens   Score `json:"tokens"`   // it issues and accepts the tokens of service accounts
	Webhooks Score `json:"webhooks"` // admission webhooks that can block a write
	Kubelets Score `json:"kubelets"` // kubelets of Ready nodes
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

// AllPassed reports whether there was an attempt, and none has failed.
func (c *Score) AllPassed() bool { return c.Tried > 0 && c.Passed == c.Tried }
