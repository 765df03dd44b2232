package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// failChmod makes fchmod fail in this goroutine. Its thread stays locked, and so ends with the test.
func failChmod(t *testing.T, errno unix.Errno) {
	runtime.LockOSThread()
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FCHMOD, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(errno)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Skipf("no seccomp: %v", err)
	}
	if _, _, e := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); e != 0 {
		t.Skipf("no seccomp: %v", e)
	}
}

func TestReplaceToleratesOnlyARefusedChmod(t *testing.T) {
	for errno, want := range map[unix.Errno]error{unix.EPERM: nil, unix.ENOTSUP: nil, unix.ENOSYS: nil, unix.EIO: unix.EIO} {
		t.Run(unix.ErrnoName(errno), func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "token")
			failChmod(t, errno)
			if err := Replace(path, []byte("secret"), 0o600); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
			if content, _ := os.ReadFile(path); (string(content) == "secret") != (want == nil) {
				t.Errorf("the file contains %q", content)
			}
		})
	}
}
