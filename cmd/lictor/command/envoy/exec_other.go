//go:build !unix

package envoy

import "errors"

func execEnvoy(string, []byte, []string) error {
	return errors.New("not supported on this platform; use -bootstrap and start Envoy with its output")
}
