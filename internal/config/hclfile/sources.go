package hclfile

import "github.com/hashicorp/hcl/v2"

// sources are the texts that were read, to show errors in.
type sources struct {
	byName map[string]*hcl.File
	order  map[string]int // by first use
}

func (s sources) add(name string, f *hcl.File) {
	if _, known := s.order[name]; !known {
		s.order[name] = len(s.order)
	}
	s.byName[name] = f
}
