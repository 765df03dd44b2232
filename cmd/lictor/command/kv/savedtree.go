package kv

import (
	"archive/tar"
	"bufio"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/cmd/lictor/cli"
	"lictor/internal/rpc"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
	"lictor/kv"
)

// nodesTable names the catalog's nodes in a snapshot. Only they record the datacenter.
const nodesTable = "nodes"

// A savedTree holds the entries under a prefix in a snapshot.
type savedTree struct {
	prefix     string
	entries    map[string]*kv.Entry
	index      uint64
	saved      time.Time // zero if unknown
	datacenter string    // "" if unknown
}

// describe lets the operator recognize the snapshot.
func (s *savedTree) describe() string {
	saved := "an unknown time"
	if s.saved.Unix() > 0 {
		saved = s.saved.UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("Snapshot of datacenter %s at index %d, saved at %s.", cli.Printable(cmp.Or(s.datacenter, "(unknown)")), s.index, saved)
}

// readSavedTree reads a Lictor or Consul snapshot and verifies its checksums.
func readSavedTree(path, prefix string) (*savedTree, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	s := &savedTree{prefix: prefix, entries: map[string]*kv.Entry{}, saved: archiveTime(file)}
	meta, err := snapshot.Read(file, func(state io.Reader) error {
		buffered := bufio.NewReader(state)
		if head, _ := buffered.Peek(16); consulsnap.HasHeader(head) {
			return s.readConsul(buffered)
		}
		return snapshot.ReadRows(buffered, s.addRow)
	})
	s.index = meta.Index
	return s, err
}

// archiveTime returns the time of the first file in a snapshot archive, or zero. It does not move the file's offset.
func archiveTime(file io.ReaderAt) time.Time {
	z, err := gzip.NewReader(io.NewSectionReader(file, 0, 1<<20))
	if err != nil {
		return time.Time{}
	}
	header, err := tar.NewReader(z).Next()
	if err != nil {
		return time.Time{}
	}
	return header.ModTime
}

func (s *savedTree) add(e *kv.Entry) {
	if strings.HasPrefix(e.Key, s.prefix) {
		s.entries[e.Key] = e
	}
}

// addRow takes a row of a Lictor snapshot.
func (s *savedTree) addRow(table string, row []byte) error {
	switch {
	case table == kv.Entries.Name():
		e := new(kv.Entry)
		if err := rpc.Decode(row, e); err != nil {
			return err
		}
		s.add(e)
	case table == nodesTable && s.datacenter == "":
		var n catalog.Node
		if err := rpc.Decode(row, &n); err != nil {
			return err
		}
		if n.PeerName == "" {
			s.datacenter = n.Datacenter
		}
	}
	return nil
}

func (s *savedTree) readConsul(state io.Reader) error {
	in, err := consulsnap.NewReader(state)
	for err == nil {
		var row *consulsnap.Row
		row, err = in.Next()
		if err == nil {
			err = s.addConsulRow(row)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (s *savedTree) addConsulRow(row *consulsnap.Row) error {
	namesDatacenter := row.Kind == consulsnap.Register && s.datacenter == ""
	if row.Kind != consulsnap.KVS && !namesDatacenter {
		return nil
	}
	f, err := row.Fields()
	switch {
	case err != nil || f.OtherTenancy() != "":
	case row.Kind == consulsnap.KVS:
		s.add(&kv.Entry{Key: f.String("Key"), Flags: f.Uint("Flags"), Value: []byte(f.String("Value")),
			Session: f.String("Session"), LockIndex: f.Uint("LockIndex")})
	case f.String("PeerName") == "":
		s.datacenter = f.String("Datacenter")
	}
	return err
}
