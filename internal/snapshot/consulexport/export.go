// Package consulexport converts a Lictor snapshot into one that Consul restores: 1.21, or another target version.
//
// A Consul server panics on a row that it cannot decode. Rows are built from Lictor's own types, whose fields have Consul's
// names, so the tests compare every field with recorded snapshots. A field that Consul lacks belongs in lictorOnly.
package consulexport

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"lictor/internal/rpc"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
)

// OmittedHeader is the HTTP response header that carries Export.Omitted as a JSON object.
const OmittedHeader = "X-Lictor-Snapshot-Omitted"

// An Export is a converted snapshot. KV data is in an encrypted temporary file, and the other rows are in memory.
type Export struct {
	// Omitted counts the data that Consul cannot store, by description.
	Omitted map[string]int

	target     Target
	meta       Meta
	head, tail bytes.Buffer // the rows before and after the KV data
	kv         *snapshot.ScratchFile
}

// Convert reads and verifies a Lictor snapshot archive and converts it. The temporary file goes in dir, or in the system's
// temporary directory if dir is empty. The state in a Consul archive is copied to that file unchanged. The caller closes the result.
func Convert(archive io.Reader, dir string) (*Export, error) { return Target{}.Convert(archive, dir) }

// Convert is like the function Convert, but leaves out or replaces what the target version lacks, without granting more access.
// With a version, it refuses a Consul archive.
func (t Target) Convert(archive io.Reader, dir string) (*Export, error) {
	e := &Export{Omitted: map[string]int{}, target: t}
	if err := e.convert(archive, dir); err != nil {
		return nil, errors.Join(fmt.Errorf("convert snapshot to Consul's format: %w", err), e.Close())
	}
	return e, nil
}

func (e *Export) convert(archive io.Reader, dir string) (err error) {
	var src source
	isConsul := false
	_, err = snapshot.ReadExtended(archive, &e.meta, func(content io.Reader) (err error) {
		state := bufio.NewReader(content)
		if e.kv, err = snapshot.NewScratchFile(dir); err != nil {
			return err
		}
		start, _ := state.Peek(16)
		isConsul = consulsnap.HasHeader(start)
		if isConsul {
			_, err = io.Copy(e.kv, state)
			return err
		}
		buffered := bufio.NewWriterSize(e.kv, 256<<10)
		if err := src.read(state, newEncoder(buffered, e.Omitted)); err != nil {
			return err
		}
		return buffered.Flush()
	})
	if err != nil {
		return err
	}
	if isConsul && !e.target.Version.IsZero() {
		return rpc.Errorf(rpc.Invalid, "the servers run Consul: save their snapshot without a target version")
	}
	if isConsul {
		e.meta.Size, err = e.kv.Seek(0, io.SeekCurrent)
		return err
	}
	src.index = e.meta.Index
	if !e.target.Version.IsZero() {
		e.meta.ConsulVersion, e.meta.Datacenter = e.target.Version.String(), e.target.Datacenter
		d := &downgrade{&src, e.target.Version, e.Omitted}
		d.convertLogins()
		if err := errors.Join(d.convertGrants(), d.convertEntries()); err != nil {
			return err
		}
	} else if err := src.rewriteValidPolicies(e.Omitted); err != nil {
		return err
	}
	return e.writeRows(&src)
}

// writeRows writes the rows other than KV data, in the order in which Consul saves them.
func (e *Export) writeRows(src *source) error {
	head, tail := newEncoder(&e.head, e.Omitted), newEncoder(&e.tail, e.Omitted)
	head.version, tail.version = e.target.Version, e.target.Version
	head.write(fields{"LastIndex": src.index})
	src.writeVirtualIPs(head)
	src.writeCatalog(head)
	src.writeSessions(head)
	src.writeACLs(head)
	src.writeQueries(tail)
	src.writeAutopilot(tail)
	src.writeCA(tail)
	src.writeConfigEntries(tail)
	src.writeFederationStates(tail)
	src.writeMetadata(tail)
	src.writeIndexes(tail)

	size, err := e.kv.Seek(0, io.SeekCurrent)
	e.meta.Size = int64(e.head.Len()) + size + int64(e.tail.Len())
	return errors.Join(err, head.err, tail.err)
}

// WriteArchive writes the Consul snapshot archive to w.
func (e *Export) WriteArchive(w io.Writer) error {
	if _, err := e.kv.Seek(0, io.SeekStart); err != nil {
		return err
	}
	var meta any = e.meta
	if e.target.Version.IsZero() {
		meta = e.meta.Meta
	}
	return snapshot.Write(w, meta, e.meta.Size, io.MultiReader(bytes.NewReader(e.head.Bytes()), e.kv, bytes.NewReader(e.tail.Bytes())))
}

// Close frees the temporary file.
func (e *Export) Close() error {
	if e.kv == nil {
		return nil
	}
	return e.kv.Close()
}
