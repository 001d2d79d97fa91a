//go:build linux

package lab

import (
	"cmp"
	"maps"
	"slices"
)

// include adds a machine. Its cable gets the first number that no other has.
func (s *state) include(m Machine) {
	numbers := s.numbers()
	taken := slices.Collect(maps.Values(numbers))
	for n := 1; numbers[m.Name] == 0; n++ {
		if !slices.Contains(taken, n) {
			numbers[m.Name] = n
		}
	}
	s.Machines, s.Numbers = append(s.Machines, m), numbers
}

// forget removes a machine. The others' cables keep their names.
func (s *state) forget(name string) {
	numbers := s.numbers()
	delete(numbers, name)
	s.Machines = slices.DeleteFunc(s.Machines, func(m Machine) bool { return m.Name == name })
	s.Numbers = numbers
}

func (s *state) numbers() map[string]int {
	numbers := map[string]int{}
	for i, m := range s.Machines {
		numbers[m.Name] = s.number(i)
	}
	return numbers
}

// number is that of the cable of the machine at i.
func (s *state) number(i int) int { return cmp.Or(s.Numbers[s.Machines[i].Name], i+1) }

func (s *state) names() (names []string) {
	for _, m := range s.Machines {
		names = append(names, m.Name)
	}
	return names
}
