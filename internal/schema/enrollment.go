package schema

import (
	"errors"
	"io"

	"lictor/internal/enrollment"
	"lictor/internal/snapshot"
	"lictor/internal/state"
)

// ReadCluster verifies a snapshot archive and returns its agent CA and federation, for a rebuild.
func ReadCluster(archive io.Reader) (cluster *enrollment.Cluster, err error) {
	_, err = snapshot.Read(archive, func(rows io.Reader) error {
		return state.VerifyRows(rows, func(row state.Row) {
			if c, ok := row.(*enrollment.Cluster); ok {
				cluster = new(*c)
			}
		}, Tables()...)
	})
	if err != nil {
		return nil, err
	}
	if cluster == nil {
		return nil, errors.New("the snapshot is not from a cluster that uses enrollment: create a cluster, and run lictor snapshot restore")
	}
	return cluster, nil
}
