//go:build !unix

package logging

// isDeleted returns false, because Windows does not delete an open log file.
func (r *rotatingFile) isDeleted() bool { return false }
