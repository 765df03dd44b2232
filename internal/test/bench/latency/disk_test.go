//go:build bench && linux

package latency

import (
	"errors"
	"fmt"
	"log"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A notification is the kernel's struct seccomp_notif.
type notification struct {
	id uint64
	_  [72]byte
}

// A response is the kernel's struct seccomp_notif_resp. With only its ID set, the system call returns 0 without running.
type response struct {
	id uint64
	_  [16]byte
}

// A pendingFsync is a system call that waits for its response.
type pendingFsync struct {
	id  uint64
	due time.Time
}

// maxPending is far more than the agents' concurrent fsyncs.
const maxPending = 4096

// delayFsyncs replaces each fsync and fdatasync of this process and its future children with a wait. Concurrent calls wait at
// the same time. A seccomp filter cannot be removed, so the goroutines run until the process exits.
func delayFsyncs(delay time.Duration) error {
	listener, err := interceptFsyncs()
	if err != nil {
		return err
	}
	queue := make(chan pendingFsync, maxPending)
	go func() {
		for {
			var n notification
			if ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n)) {
				queue <- pendingFsync{n.id, time.Now().Add(delay)}
			}
		}
	}()
	go func() {
		for p := range queue {
			for left := time.Until(p.due); left > 0; left = time.Until(p.due) {
				pause := unix.NsecToTimespec(int64(left))
				_ = unix.Nanosleep(&pause, nil) // more precise than the runtime's timers; the loop repeats it after a signal
			}
			ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response{id: p.id}))
		}
	}()
	return nil
}

// interceptFsyncs installs a seccomp filter on all threads, and returns the descriptor that receives its notifications.
func interceptFsyncs() (listener uintptr, err error) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the system call's number
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH |
		unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV | // a signal would restart the wait
		unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW // the mitigation would slow the agents
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, fmt.Errorf("install a seccomp filter, which needs Linux 5.19: %w", errno)
	}
	return listener, nil
}

// ioctl sends a request to the listener. It returns false if the intercepted call was interrupted, or its process has exited.
func ioctl(listener, request uintptr, argument unsafe.Pointer) bool {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, request, uintptr(argument))
		if errno == 0 || errors.Is(errno, unix.ENOENT) {
			return errno == 0
		}
		if !errors.Is(errno, unix.EINTR) {
			log.Fatalf("delay an fsync: %v", errno)
		}
	}
}
