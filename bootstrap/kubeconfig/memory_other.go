//go:build !linux

package kubeconfig

import "errors"

func keepInMemory([]byte) (string, error) {
	return "", errors.New("only Linux can give another program a kubeconfig that is on no disk")
}
