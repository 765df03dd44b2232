package storage

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"lictor/internal/foundation/sys/atomicfile"
)

// walFS adds short reads and strict fsync handling to raft-wal's file system.
//
// raft-wal reads 64 KiB per entry, though most entries are a few hundred bytes. walFS reads 1 KiB first and returns io.EOF,
// which raft-wal accepts, if that holds the whole entry. A frame starts with the bytes 1 0 0 0. A 64 KiB payload never does,
// because it starts with the index and term as nonzero varints.
type walFS struct {
	*walfs.FS
	volume *volume
	open   atomic.Bool             // false during recovery, which reads whole batches
	fault  func(step string) error // see Config.Fault
}

const (
	walRead   = 64 << 10 // raft-wal's read size
	shortRead = 1 << 10
)

// Create creates a file and removes it on failure. On a nearly full disk the file is not preallocated: that would fail, or take the
// space for the snapshot that lets the server compact its log.
func (f *walFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if free, _ := f.volume.refresh(); free < 2*int64(size) {
		size = 0
	}
	f.volume.preallocated.Store(size > 0)
	file, err := f.FS.Create(dir, name, size)
	if err == nil && f.fault != nil {
		if err = f.fault("create"); err != nil {
			err = errors.Join(err, file.Close())
		}
	}
	if err != nil {
		_ = os.Remove(filepath.Join(dir, name)) // there may be none
		return nil, err
	}
	return &walFile{WritableFile: file, fs: f}, nil
}

// OpenWriter opens a file and syncs its directory, which a crash may have prevented. raft-wal does so only for new files.
func (f *walFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	file, err := f.FS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	if err := atomicfile.SyncDir(dir); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	info, err := os.Stat(filepath.Join(dir, name))
	f.volume.preallocated.Store(err == nil && info.Size() >= f.volume.segment)
	return &walFile{WritableFile: file, fs: f}, nil
}

func (f *walFS) OpenReader(dir, name string) (types.ReadableFile, error) {
	file, err := f.FS.OpenReader(dir, name)
	return walReader{file, &f.open}, err
}

// A walFile rejects writes after a failed fsync: the kernel drops the dirty pages, so a later fsync proves nothing.
type walFile struct {
	types.WritableFile
	fs       *walFS
	unsynced atomic.Bool // a sync has failed
	synced   atomic.Bool // the first sync, which includes a new file's directory, has been made
}

// errUnsynced makes reopeningWAL start a new segment.
var errUnsynced = errors.New("an earlier sync of this file failed")

func (f *walFile) ReadAt(p []byte, at int64) (int, error) {
	return readShort(f.WritableFile, p, at, f.fs.open.Load())
}

// WriteAt writes, unless a sync has failed.
func (f *walFile) WriteAt(p []byte, at int64) (int, error) {
	if f.unsynced.Load() {
		return 0, errUnsynced
	}
	return f.WritableFile.WriteAt(p, at)
}

// Sync flushes the file. A failure is permanent.
func (f *walFile) Sync() error {
	if f.unsynced.Load() {
		return errUnsynced
	}
	var err error
	if f.synced.Swap(true) {
		err = syncData(f.WritableFile)
	} else {
		err = f.WritableFile.Sync()
	}
	if err == nil && f.fs.fault != nil {
		err = f.fs.fault("sync")
	}
	if err != nil {
		f.unsynced.Store(true)
	}
	return err
}

type walReader struct {
	types.ReadableFile
	open *atomic.Bool
}

func (f walReader) ReadAt(p []byte, at int64) (int, error) {
	return readShort(f.ReadableFile, p, at, f.open.Load())
}

func readShort(from io.ReaderAt, p []byte, at int64, open bool) (int, error) {
	if len(p) != walRead || !open {
		return from.ReadAt(p, at)
	}
	n, err := from.ReadAt(p[:shortRead], at)
	if err == nil && binary.LittleEndian.Uint32(p) == uint32(segment.FrameEntry) &&
		frameHeader+uint64(binary.LittleEndian.Uint32(p[4:])) <= uint64(n) {
		return n, io.EOF
	}
	return from.ReadAt(p, at)
}
