package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// A tail is the last WAL segment. repair handles three states that raft-wal 0.4 does not:
//
//   - The segment is sealed but the metadata is not updated. raft-wal would reject all writes, so the rotation is completed.
//   - A torn, unacknowledged write follows the last complete batch. raft-wal overwrites only part of it, so it is zeroed.
//   - Complete batches follow a corrupt one. raft-wal would silently drop acknowledged entries, so repair fails.
//
// Segment layout:
//
//	file:  32-byte header, batches, optional zeros
//	batch: entry frames, an index frame if the segment is full, a commit frame
//	frame: type, three zeros, length (batch CRC in a commit frame), payload padded to 8 bytes
type tail struct {
	dir  string
	meta *metadb.BoltMetaDB
	size int // of the next file
	log  *slog.Logger
}

const (
	fileHeader  = 32
	frameHeader = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// repair repairs the last segment. It leaves the metadata open.
func (t *tail) repair() error {
	state, err := t.meta.Load(t.dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	newest := &state.Segments[len(state.Segments)-1]
	if !newest.SealTime.IsZero() {
		return nil
	}
	file, err := os.OpenFile(filepath.Join(t.dir, segment.FileName(*newest)), os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil // not created yet
	}
	if err != nil {
		return err
	}
	defer file.Close()
	content, unmap, err := mapped(file)
	if err != nil {
		return err
	}
	found := scan(content)
	dirty := found.end < len(content)
	batch := bytes.Clone(content[min(found.last, found.end):found.end])
	unmap()
	if found.damaged {
		return fmt.Errorf("%s is damaged at byte %d, before entries that may be committed: restore this server's "+
			"raft directory from a copy, or remove it and restore a snapshot", file.Name(), found.end)
	}
	if last := newest.BaseIndex + uint64(found.entries) - 1; found.entries > 0 && last < newest.MinIndex {
		return fmt.Errorf("%s is damaged: it ends at entry %d, but should contain entry %d: restore this server's raft directory "+
			"from a copy, or remove it and restore a snapshot", file.Name(), last, newest.MinIndex)
	}
	if err := rewriteBatch(file, batch, found.last); err != nil {
		return err
	}
	if dirty {
		if err := t.wipe(file, found.end); err != nil {
			return err
		}
	}
	if found.index == 0 {
		return nil
	}
	return t.rotate(state, found)
}

// rewriteBatch writes the last batch again. After a failed fsync it may exist only in the page cache.
func rewriteBatch(file *os.File, batch []byte, at int) error {
	if len(batch) == 0 {
		return nil
	}
	if _, err := file.WriteAt(batch, int64(at)); err != nil {
		return err
	}
	return file.Sync()
}

// wipe zeroes the file from end on.
func (t *tail) wipe(file *os.File, end int) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	t.log.Info("discarding an incomplete, unacknowledged write at the end of the WAL", "file", file.Name(), "at", end)
	if err := file.Truncate(int64(end)); err != nil {
		return err
	}
	if err := file.Truncate(info.Size()); err != nil {
		return err
	}
	return file.Sync()
}

// rotate completes a segment rotation. The WAL creates the new file when it opens.
func (t *tail) rotate(state types.PersistentState, found scanned) error {
	full := &state.Segments[len(state.Segments)-1]
	full.SealTime = time.Now()
	full.MaxIndex = full.BaseIndex + uint64(found.entries) - 1
	full.IndexStart = uint64(found.index)
	next := types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: full.MaxIndex + 1, MinIndex: full.MaxIndex + 1,
		SizeLimit: uint32(t.size), Codec: full.Codec, CreateTime: full.SealTime,
	}
	state.NextSegmentID++
	state.Segments = append(state.Segments, next)
	return t.meta.CommitState(state)
}

// scanned describes a segment's content.
type scanned struct {
	end     int  // of the last whole batch
	last    int  // start of that batch
	entries int  // in whole batches
	index   int  // where the index begins; 0 if the file is not full
	damaged bool // whole batches follow one that is broken
}

func scan(content []byte) scanned {
	var s scanned
	for s.index == 0 {
		b, ok := nextBatch(content, max(s.end, fileHeader), s.end)
		if !ok {
			break
		}
		s.last = max(s.end, fileHeader)
		s.end, s.index = b.end, b.index
		s.entries += b.entries
	}
	if s.index == 0 {
		s.damaged = wholeBatchAfter(content, max(s.end, fileHeader))
	}
	return s
}

// wholeBatchAfter reports whether a valid batch follows any later commit frame.
func wholeBatchAfter(content []byte, from int) bool {
	for at := from; at+frameHeader <= len(content); at += frameHeader {
		if content[at] != segment.FrameCommit {
			continue
		}
		if b, ok := nextBatch(content, at+frameHeader, at+frameHeader); ok && b.entries > 0 {
			return true
		}
	}
	return false
}

type batch struct{ end, entries, index int }

// nextBatch parses the batch at offset from. Its CRC starts at offset sum.
func nextBatch(content []byte, from, sum int) (b batch, ok bool) {
	for at := from; at+frameHeader <= len(content); {
		if content[at+1]|content[at+2]|content[at+3] != 0 {
			return b, false
		}
		word := binary.LittleEndian.Uint32(content[at+4:])
		switch content[at] {
		case segment.FrameCommit:
			b.end = at + frameHeader
			return b, crc32.Checksum(content[sum:at], castagnoli) == word
		case segment.FrameEntry:
			b.entries++
		case segment.FrameIndex:
			b.index = at + frameHeader
		default:
			return b, false
		}
		at += frameHeader + (int(word)+frameHeader-1)/frameHeader*frameHeader
	}
	return b, false
}
