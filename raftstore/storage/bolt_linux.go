package storage

import "syscall"

// releasePages removes the pages of a shared file mapping from resident memory. The next access maps them again.
func releasePages(address uintptr, size int64) {
	_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, address, uintptr(size), syscall.MADV_DONTNEED) // it is only advice
}
