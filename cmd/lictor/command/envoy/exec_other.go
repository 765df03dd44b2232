//go:build !unix

package envoy

import "errors"

var errNoExec = errors.New("not supported on this platform; use -bootstrap and start Envoy with its output")

func execEnvoy(string, []byte, []string) error { return errNoExec }

func inheritedFile([]byte) (string, error) { return "", errNoExec }
