// Package wansim connects network namespaces through a simulated WAN with latency, packet loss and black holes.
// It needs Linux, root, iproute2, nsenter and TUN devices.
package wansim
