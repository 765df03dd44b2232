//go:build !linux

package storage

import "github.com/hashicorp/raft-wal/types"

// syncData makes a file's content and size durable.
func syncData(file types.WritableFile) error { return file.Sync() }
