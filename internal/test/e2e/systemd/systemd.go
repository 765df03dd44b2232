// Package systemd tests the deb package from bin/dist under real systemd, in a Debian guest that .ci/guest-image builds.
// Run it with `make e2e SUITE=systemd`.
//
// QEMU emulates the guest in software, so the suite needs no KVM. To save time there is only one guest, which is first a client agent
// of a server that runs without emulation, and then a server itself. The two share a TAP device in the test's network namespace.
package systemd
