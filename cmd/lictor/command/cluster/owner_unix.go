//go:build unix

package cluster

import "syscall"

// ownerOf returns a file's owner, or nil.
func ownerOf(path string) *owner {
	var info syscall.Stat_t
	if syscall.Stat(path, &info) != nil {
		return nil
	}
	return &owner{int(info.Uid), int(info.Gid)}
}
