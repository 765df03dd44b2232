package schema

import (
	"errors"
	"io"

	"lictor/internal/enrollment"
	"lictor/internal/snapshot"
	"lictor/internal/state"
)

// ReadAuthority verifies a snapshot archive and returns its agent CA, for a rebuild.
func ReadAuthority(archive io.Reader) (a *enrollment.Authority, err error) {
	_, err = snapshot.Read(archive, func(rows io.Reader) error {
		return state.VerifyRows(rows, func(row state.Row) {
			if c, ok := row.(*enrollment.Cluster); ok {
				a = &c.Authority
			}
		}, Tables()...)
	})
	if err != nil {
		return nil, err
	}
	if a == nil {
		return nil, errors.New("the snapshot is not from a cluster that uses enrollment: create a cluster, and run lictor snapshot restore")
	}
	return a, nil
}
