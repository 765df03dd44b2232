//go:build e2e && linux

package mistakes

// taskRows returns the mistakes in certificates, background tasks and listeners.
func taskRows() []row {
	return nil
}
