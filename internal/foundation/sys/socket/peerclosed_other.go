//go:build !linux

package socket

// PeerClosed returns nothing, because only Linux reports a close before the preceding data has been read.
func PeerClosed([]int, int) []int { return nil }
