//go:build !unix

package migrate

// chown does nothing: a new file inherits the permissions of its directory.
func (*rollbackDir) chown(string) error { return nil }
