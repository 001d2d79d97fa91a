package main

import (
	"encoding"
	"errors"
	"strings"
)

// familyFlag is a flag with one address or range, or with one for each IP family and a comma between them.
type familyFlag struct{ primary, secondary encoding.TextUnmarshaler }

func (f familyFlag) Set(value string) error {
	first, second, both := strings.Cut(value, ",")
	if both && (first == "" || second == "" || strings.Contains(first, ":") == strings.Contains(second, ":")) {
		return errors.New("dual-stack takes one value of IPv4 and one of IPv6")
	}
	if err := f.primary.UnmarshalText([]byte(first)); err != nil {
		return err
	}
	return f.secondary.UnmarshalText([]byte(second))
}

func (familyFlag) String() string { return "" }
func (familyFlag) Type() string   { return "list" }
