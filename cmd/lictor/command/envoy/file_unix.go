//go:build unix && !linux

package envoy

import (
	"errors"
	"os"
)

// anonymousFile returns a temporary file that is already unlinked.
func anonymousFile() (*os.File, error) {
	file, err := os.CreateTemp("", "envoy-bootstrap")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
