package catalog

import (
	"lictor/internal/acl"
	"lictor/internal/state"
)

// MaxWatchedNames limits the services or config entries that a query watches one by one, because each watch costs memory and time
// for as long as the query waits.
const MaxWatchedNames = 256

// Narrow returns the Tx with which a query reads n names, or its nth. Up to MaxWatchedNames, that is tx. Beyond, Narrow calls
// watchAll, which must cover all those reads, and returns an unwatched Tx.
func Narrow(tx *state.Tx, n int, watchAll func(*state.Tx)) *state.Tx {
	if n <= MaxWatchedNames {
		return tx
	}
	watchAll(tx)
	return tx.Unwatched()
}

// NarrowInstances is Narrow for reading the instances of n services.
func NarrowInstances(tx *state.Tx, n int) *state.Tx { return Narrow(tx, n, watchInstances) }

// NarrowVisibility is Narrow for calling OnlyOnHiddenNodes or GatewayService.Readable for n services.
func NarrowVisibility(tx *state.Tx, az acl.Authorizer, n int) *state.Tx {
	if readsAllNodes(az) {
		return tx
	}
	return NarrowInstances(tx, n)
}

func watchInstances(tx *state.Tx) { tx.Changed(instances.Name()) }

// InstancesIndex returns the index at which any instance last changed. It watches nothing.
func InstancesIndex(tx *state.Tx) uint64 { return tx.Unwatched().Changed(instances.Name()) }
