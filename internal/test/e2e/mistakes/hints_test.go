//go:build e2e && linux

package mistakes

// hintRows returns the mistakes in services, checks and the mesh.
func hintRows() []row {
	return nil
}
