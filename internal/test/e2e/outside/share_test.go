//go:build e2e && linux

package outside

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"lictor/internal/test/kit/proccluster"
)

// share mounts a folder for the fault hungOpenFile, and returns its path and a count of the bytes written to it. The mount hangs at a
// write, so that a file is open. From then on, every call waits, as it does on NFS with unwritten data. That includes each close.
//
// The test must not open files there: if this process waits for itself, not even SIGKILL ends it.
func (h *host) share() (path string, written *counter) {
	path = filepath.Join(h.dir, h.name())
	h.must(os.Mkdir(path, 0o700))
	device, err := syscall.Open("/dev/fuse", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	h.must(err)
	h.must(syscall.Mount("share", path, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", device)))
	h.t.Cleanup(func() { h.must(syscall.Unmount(path, syscall.MNT_DETACH)) })
	fs := &fuseServer{names: map[string]uint64{}, content: map[uint64][]byte{fuseRoot: nil}}
	go fs.serve(device)
	h.shares = append(h.shares, fs)
	h.onFault(func() {
		fs.gate.Lock()
		if err := proccluster.Poll(3*promptLimit, proccluster.Every(pause/4, func() error {
			if err := h.noise(); err != nil || fs.waiting.Load() {
				return err
			}
			return fmt.Errorf("the agent writes nothing to %s", path)
		})); err != nil {
			h.t.Error(err) // not Fatal, so that the repair follows
		}
	}, fs.gate.Unlock)
	return path, &fs.written
}

// Operations and sizes of the FUSE protocol, version 7.31. See linux/fuse.h.
const (
	fuseLookup, fuseForget, fuseGetattr, fuseSetattr   = 1, 2, 3, 4
	fuseUnlink, fuseRename, fuseOpen, fuseRead         = 10, 12, 14, 15
	fuseWrite, fuseStatfs, fuseRelease, fuseFlush      = 16, 17, 18, 25
	fuseInit, fuseOpendir, fuseReaddir, fuseReleasedir = 26, 27, 28, 29
	fuseCreate, fuseInterrupt, fuseBatchForget         = 35, 36, 42

	fuseRoot                                = 1 // node ID
	fuseInHeader, fuseOutHeader             = 40, 16
	fuseCreateIn, fuseRenameIn, fuseWriteIn = 16, 8, 40
	fuseOpenOut, fuseStatfsOut              = 16, 80
)

// A fuseServer is a file system in memory. It has one folder, whose listing is always empty. Files can only be appended to.
type fuseServer struct {
	gate    sync.Mutex  // while it is held, the next write and all later requests wait
	waiting atomic.Bool // a write is at the gate
	written counter
	// getattrs counts the requests for the attributes of a file.
	getattrs atomic.Int64

	// These belong to serve.
	names   map[string]uint64 // node IDs
	content map[uint64][]byte // by node ID
}

// serve responds to one request at a time. It ends, and closes the device, when the mount is gone.
func (s *fuseServer) serve(device int) {
	defer syscall.Close(device)
	buffer, order := make([]byte, 64<<10), binary.NativeEndian
	for {
		n, err := syscall.Read(device, buffer)
		if err == syscall.EINTR || err == syscall.ENOENT {
			continue
		} else if err != nil {
			return
		}
		op, id, node := order.Uint32(buffer[4:]), order.Uint64(buffer[8:]), order.Uint64(buffer[16:])
		if op == fuseForget || op == fuseBatchForget || op == fuseInterrupt {
			continue // these get no response
		}
		body, errno := s.respond(op, node, buffer[fuseInHeader:n])
		_, _ = syscall.Write(device, pack(uint32(fuseOutHeader+len(body)), -int32(errno), id, body)) // fails if the caller is gone
	}
}

func (s *fuseServer) respond(op uint32, node uint64, in []byte) ([]byte, syscall.Errno) {
	name := func(offset, i int) string { return strings.Split(string(in[offset:]), "\x00")[i] }
	switch op {
	case fuseInit:
		return pack([6]uint32{7, 31}), 0
	case fuseLookup:
		if node, ok := s.names[name(0, 0)]; ok {
			return s.entry(node), 0
		}
		return nil, syscall.ENOENT
	case fuseCreate:
		node = uint64(len(s.content) + 1)
		s.names[name(fuseCreateIn, 0)], s.content[node] = node, nil
		return slices.Concat(s.entry(node), make([]byte, fuseOpenOut)), 0
	case fuseGetattr, fuseSetattr:
		if op == fuseGetattr && node != fuseRoot {
			s.getattrs.Add(1)
		}
		return pack([2]uint64{}, s.attributes(node)), 0
	case fuseOpen, fuseOpendir:
		return make([]byte, fuseOpenOut), 0
	case fuseStatfs:
		return make([]byte, fuseStatfsOut), 0
	case fuseRead:
		rest := s.content[node][min(binary.NativeEndian.Uint64(in[8:]), uint64(len(s.content[node]))):]
		return rest[:min(int(binary.NativeEndian.Uint32(in[16:])), len(rest))], 0
	case fuseWrite:
		return s.write(node, in[fuseWriteIn:]), 0
	case fuseRename:
		s.names[name(fuseRenameIn, 1)] = s.names[name(fuseRenameIn, 0)]
		delete(s.names, name(fuseRenameIn, 0))
	case fuseUnlink:
		delete(s.names, name(0, 0))
	case fuseFlush, fuseRelease, fuseReaddir, fuseReleasedir:
	default:
		return nil, syscall.ENOSYS
	}
	return nil, 0
}

func (s *fuseServer) write(node uint64, data []byte) []byte {
	if !s.gate.TryLock() {
		s.waiting.Store(true)
		s.gate.Lock()
		s.waiting.Store(false)
	}
	defer s.gate.Unlock()
	s.content[node] = append(s.content[node], data...)
	s.written.Add(int64(len(data)))
	return pack([2]uint32{uint32(len(data))})
}

// entry returns a fuse_entry_out that the kernel does not cache.
func (s *fuseServer) entry(node uint64) []byte { return pack([5]uint64{node}, s.attributes(node)) }

// attributes returns a fuse_attr.
func (s *fuseServer) attributes(node uint64) []byte {
	mode := uint32(syscall.S_IFREG | 0o600)
	if node == fuseRoot {
		mode = syscall.S_IFDIR | 0o700
	}
	const links = 1
	return pack([6]uint64{node, uint64(len(s.content[node]))}, [3]uint32{}, [7]uint32{mode, links})
}

// pack concatenates values in the kernel's byte order.
func pack(values ...any) (b []byte) {
	for _, v := range values {
		b, _ = binary.Append(b, binary.NativeEndian, v) // all have a fixed size
	}
	return b
}
