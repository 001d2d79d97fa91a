package redact

import (
	"hash/maphash"
	"maps"
	"slices"
	"strings"
)

// Sieve makes a [Filter] for texts that are known beforehand. Of any number of secrets, it keeps only those that may occur
// in them. Add all texts first, and then the secrets. It is not safe for concurrent use.
type Sieve struct {
	seed   maphash.Seed
	pieces []uint64 // a bit for the hash of each piece of the texts, of the length of the shortest secret
	forms  map[string]bool
}

// sieveBits is large enough that a piece which is in no text rarely has its bit set. If it has, a secret is kept in vain.
const sieveBits = 1 << 27

// NewSieve returns an empty Sieve.
func NewSieve() *Sieve {
	return &Sieve{seed: maphash.MakeSeed(), pieces: make([]uint64, sieveBits/64), forms: map[string]bool{}}
}

func (s *Sieve) bit(piece string) (word *uint64, mask uint64) {
	at := maphash.String(s.seed, piece) % sieveBits
	return &s.pieces[at/64], 1 << (at % 64)
}

// AddText adds a text for [Filter.Text].
func (s *Sieve) AddText(text string) {
	for i := range len(text) - shortest + 1 {
		word, mask := s.bit(text[i : i+shortest])
		*word |= mask
	}
}

// AddYAML adds a value for [Filter.YAML].
func (s *Sieve) AddYAML(v any) error {
	_, err := mapStrings(v, func(text string) string {
		s.AddText(text)
		return text
	})
	return err
}

// AddSecret adds a secret, as [New] takes it.
func (s *Sieve) AddSecret(secret string) {
	for form := range forms(secret) {
		if s.mayOccur(form) {
			s.forms[strings.Clone(form)] = true // or else it would keep the whole secret in memory
		}
	}
}

func (s *Sieve) mayOccur(form string) bool {
	for i := range len(form) - shortest + 1 {
		if word, mask := s.bit(form[i : i+shortest]); *word&mask == 0 {
			return false
		}
	}
	return true
}

// Filter returns a filter that treats the added texts as [New] with all the secrets would.
func (s *Sieve) Filter() *Filter { return newFilter(slices.Collect(maps.Keys(s.forms))) }
