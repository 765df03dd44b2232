// Package autojoin tests cloud auto-join with bin/lictor and bin/lictor-discover against mocks of EC2 and the Kubernetes API.
// Run it with `make e2e SUITE=autojoin`, which provides a private network namespace.
package autojoin
