// Package qemuuser runs the linux/arm64 build under QEMU's user-mode emulation, in one cluster with amd64 servers.
// Run it with `make e2e SUITE=arm64`. The emulation shows neither weak memory ordering nor pages larger than 4 KiB.
package qemuuser
