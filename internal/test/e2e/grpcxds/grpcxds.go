// Package grpcxds checks the meaning of Lictor's Envoy resources with an independent implementation. It stores random intentions
// and discovery chains in a real agent, reads the resources over incremental ADS, and runs them in grpc-go's RBAC engine and route
// matcher. The built-in proxy gets the same gRPC calls, and both must agree with a model. Run it with "make e2e SUITE=grpcxds".
//
// grpc-go cannot use the agent directly: it speaks only state-of-the-world ADS, and needs its own listeners and certificate providers.
// The RBAC filters and route configurations reach it unchanged. controlplane_test.go has everything that is adapted.
package grpcxds
