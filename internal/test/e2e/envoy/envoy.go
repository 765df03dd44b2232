// Package envoy sends HTTP/1.1, gRPC, WebSocket and TCP traffic through real Envoy proxies. Run it with `make e2e SUITE=envoy`,
// which gives it a network namespace with only a loopback interface.
//
// It needs ip, iptables and Envoy 1.36 or later in PATH, or ENVOY=/path/to/envoy. It also runs the previous release. LICTOR replaces bin/lictor.
// A test fails if Envoy rejects an update, unless the test calls ExpectRejection.
//
// A test combines these parts:
//
//   - A mesh is a server and a client agent (mesh_test.go), with applications (application_test.go) behind proxies (proxy_test.go).
//   - A protocol opens connections (client_test.go), through a caller's sidecar or directly to the destination's proxy.
//   - A load uses connections in the background, and fails the test on any error (load_test.go).
//   - A relay cuts or filters the xDS stream (relay_test.go).
//   - Envoy extensions are written with extension_test.go, and ext-authz calls an authorizer (authorizer_test.go).
//   - A podCluster is three servers without client agents (cluster_test.go). Its pods use a stand-in for consul-dataplane (pod_test.go).
package envoy
