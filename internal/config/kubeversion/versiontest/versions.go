// Package versiontest gives tests versions of Kubernetes that follow the list in package kubeversion.
//
// A test of code that does not consult the list needs none of this. It uses 1.28.4, 1.29.4 and 1.30.3, which never change.
package versiontest

import (
	"strings"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// Previous returns the newest known patch release of the minor version before the default.
func Previous() string { return beforeDefault(1) }

// Older returns the newest known patch release of the minor version before [Previous]. It may have reached its end of life.
func Older() string { return beforeDefault(2) }

func beforeDefault(minors int) string {
	known := kubeversion.Known().Released()
	return known[len(known)-1-minors].Newest
}

// LaterPatch returns a patch release of the default minor version that is newer than the default.
func LaterPatch() string { return kubeversion.MinorOf(kubeversion.Default()) + ".99" }

// Variable is a name that stands for a version in the files of tests. They write it as ${NAME}.
type Variable struct{ Name, Value string }

// Variables returns all variables. A value comes before the values that are a part of it.
func Variables() []Variable {
	return []Variable{
		{"KNOWN_MINORS", kubeversion.Known().String()},
		{"DEFAULT_VERSION", kubeversion.Default()},
		{"PREVIOUS_VERSION", Previous()},
		{"OLDER_VERSION", Older()},
		{"DEFAULT_MINOR", kubeversion.MinorOf(kubeversion.Default())},
	}
}

// Expand replaces each of the [Variables] in text with its value. It leaves all other text as it is.
func Expand(text string) string {
	for _, v := range Variables() {
		text = strings.ReplaceAll(text, "${"+v.Name+"}", v.Value)
	}
	return text
}

// Mask is the reverse of [Expand]. It makes output fit for a golden file.
func Mask(text string) string {
	for _, v := range Variables() {
		text = strings.ReplaceAll(text, v.Value, "${"+v.Name+"}")
	}
	return text
}
