package main

import (
	"os"

	"github.com/slipway/slipway/internal/kubeversion"
)

const listFile = "internal/kubeversion/minors.txt"

func readList() (kubeversion.List, error) {
	text, err := os.ReadFile(listFile)
	return kubeversion.ParseList(string(text)), err
}
