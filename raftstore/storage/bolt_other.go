//go:build !linux

package storage

// releasePages leaves it to the operating system to reclaim mapped pages.
func releasePages(uintptr, int64) {}
