// Package simulation runs a random workload and random faults against two federated datacenters with ACLs, in fake time,
// and checks the responses against a small model.
//
// Each of these files has one table, and an addition is one row:
//
//	workload_test.go     operations that clients run at random agents
//	faults_test.go       faults
//	invariants_test.go   rules for the recorded history
//	convergence_test.go  conditions that must become true after the last fault
//
// A seed fixes the faults and each client's random numbers, but not goroutine scheduling, so two runs of a seed differ.
// An invariant must therefore be a guarantee of the product, never something that is only likely.
package simulation
