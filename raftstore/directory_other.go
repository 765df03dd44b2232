//go:build !unix

package raftstore

import "path/filepath"

// directoryID identifies a directory by its path on systems without inode numbers.
func directoryID(dir string) (string, error) { return filepath.Abs(dir) }
