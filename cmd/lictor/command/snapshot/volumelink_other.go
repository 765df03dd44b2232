//go:build !unix

package snapshot

// isVolumeLink reports false, because the owner of a link is known only on Unix.
func isVolumeLink(string) bool { return false }
