package pki

import "time"

// Expiry holds the expiry time of one certificate.
type Expiry struct {
	Node     string    `json:"node,omitempty"` // "" for authorities and shared leaves
	Name     string    `json:"name"`
	NotAfter time.Time `json:"notAfter"`
	CA       bool      `json:"ca,omitempty"`
}

// Expiries returns the expiry time of each certificate in the Set: the CAs first, then the leaves by node, in the order
// of [Leaves]. A certificate that does not parse has a zero time.
func (s *Set) Expiries() []Expiry {
	var out []Expiry
	add := func(node, name string, kp KeyPair, ca bool) {
		e := Expiry{Node: node, Name: name, CA: ca}
		if cert, err := kp.parse(); err == nil {
			e.NotAfter = cert.NotAfter
		}
		out = append(out, e)
	}
	for _, a := range Authorities() {
		if kp, ok := s.authorities[a.Name]; ok {
			add("", a.Name, kp, true)
		}
	}
	for _, node := range s.nodes() {
		for _, l := range Leaves() {
			if kp, ok := s.leaves[node][l.Name]; ok {
				add(node, l.Name, kp, false)
			}
		}
	}
	return out
}
