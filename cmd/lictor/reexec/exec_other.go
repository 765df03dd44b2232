//go:build !unix

package reexec

func replaceProcess(string, []byte) error { return errUnsupported }
