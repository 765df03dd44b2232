// Package writecost checks that a write changes every cached result that depends on it, and costs in proportion to those results.
//
// One test streams every query in the server's table, applies each kind of write, and counts evaluations and bytes in a small and a large
// datacenter. It fails if an unrelated write evaluates a query without changing its result, if the bytes sent for a change grow with the datacenter,
// or if a result changes and its stream stays silent.
//
// The other test caches every query with more arguments, less regular data and several tokens. After each write it compares each result with an
// evaluation from scratch (view.Audit). It also fails if the server accepts only the zero value for an argument.
//
// A new query takes part without a change here: its arguments are filled in by field name (arguments_test.go). Add a new kind of write to
// writes_test.go, and a justified exception to exceptions_test.go.
package writecost
