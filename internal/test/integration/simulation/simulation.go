// Package simulation runs a random workload and random faults against a cluster with ACLs, in fake time, and checks the
// guarantees of docs/reference/guarantees.md.
//
// Each of these files has one table, and an addition is one row:
//
//	features_test.go     features that a seed turns on, each with its settings and clients
//	workload_test.go     operations that clients run in every seed
//	faults_test.go       faults
//	invariants_test.go   rules for the recorded history
//	convergence_test.go  conditions that must become true after the last fault
//
// Bounds are checked while the faults last: see expectation in bounds_test.go.
//
// A seed fixes the features, the faults and each client's random numbers, but not goroutine scheduling, so two runs of a seed
// differ. An invariant must therefore be a guarantee of the product, never something that is only likely.
package simulation
