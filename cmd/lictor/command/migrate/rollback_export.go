package migrate

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/uuid"

	"lictor/internal/foundation/consulversion"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulexport"
	"lictor/internal/snapshot/consulsnap"
)

// A rollbackExport is a verified export, with the Raft configuration that Consul will start with.
type rollbackExport struct {
	consulexport.Meta
	path    string
	version consulversion.Version
	crc     []byte // of the state, as Raft's file snapshot store computes it
}

// readRollbackExport verifies an export. The values of -server, if any, replace its Raft configuration.
func readRollbackExport(path string, servers []string) (e *rollbackExport, err error) {
	const remedy = "save an export with lictor snapshot save -format=consul -consul-version=VERSION"
	e = &rollbackExport{path: path}
	isConsul := false
	e.crc, err = readExportState(path, &e.Meta, func(state io.Reader) error {
		buffered := bufio.NewReader(state)
		head, _ := buffered.Peek(16)
		isConsul = consulsnap.HasHeader(head)
		_, err := io.Copy(io.Discard, buffered)
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case !isConsul:
		return nil, errors.New("the snapshot is in Lictor's format, which would crash Consul: " + remedy)
	case e.ConsulVersion == "":
		return nil, errors.New("the snapshot has no target version: " + remedy)
	}
	if len(servers) > 0 {
		if e.Configuration.Servers, err = parseRaftServers(servers); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(e.Configuration.Servers, func(a, b consulexport.RaftServer) int { return strings.Compare(a.ID, b.ID) })
	e.version, err = consulexport.ParseVersion(e.ConsulVersion)
	return e, err
}

// readExportState passes the state to consume, which reads all of it, and returns its CRC.
func readExportState(path string, meta *consulexport.Meta, consume func(io.Reader) error) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	crc := crc64.New(crc64.MakeTable(crc64.ECMA))
	_, err = snapshot.ReadExtended(file, meta, func(state io.Reader) error { return consume(io.TeeReader(state, crc)) })
	return crc.Sum(nil), err
}

func isNodeID(id string) bool { return len(id) == 36 && uuid.Validate(id) == nil }

func parseRaftServers(values []string) (servers []consulexport.RaftServer, err error) {
	for _, value := range values {
		id, text, _ := strings.Cut(strings.ToLower(value), "=")
		address, err := netip.ParseAddrPort(text)
		if err != nil || !isNodeID(id) || address.Port() == 0 || address.Addr().IsUnspecified() {
			return nil, fmt.Errorf("invalid -server %q: use NODE_ID=IP:PORT, with the advertised address and the server RPC port", value)
		}
		if slices.ContainsFunc(servers, func(s consulexport.RaftServer) bool { return s.ID == id || s.Address == address.String() }) {
			return nil, fmt.Errorf("-server %q repeats a node ID or an address", value)
		}
		servers = append(servers, consulexport.RaftServer{ID: id, Address: address.String()})
	}
	return servers, nil
}

// fingerprint identifies the state, index and Raft configuration, which must be the same on every server.
func (e *rollbackExport) fingerprint() string {
	sum := sha256.Sum256(fmt.Append(nil, e.crc, e.Index, e.Configuration))
	return fmt.Sprintf("%x", sum[:8])
}

// stage writes a Raft directory that holds the export as its only snapshot. The term is 1, because the servers start without a stored term.
func (e *rollbackExport) stage(dir *rollbackDir) error {
	id := fmt.Sprintf("1-%d-0", e.Index)
	name := filepath.Join("raft", "snapshots", id)
	var stageErr error // The archive reader would report a full disk as a read error.
	crc, err := readExportState(e.path, new(consulexport.Meta), func(state io.Reader) error {
		stageErr = dir.stage(filepath.Join(name, "state.bin"), state)
		return stageErr
	})
	if err != nil {
		return cmp.Or(stageErr, err)
	}
	if !bytes.Equal(crc, e.crc) {
		return fmt.Errorf("%s changed while it was read", e.path)
	}
	meta, err := json.Marshal(struct {
		snapshot.Meta
		Configuration      consulexport.RaftConfiguration
		ConfigurationIndex uint64
		CRC                []byte
	}{snapshot.Meta{Version: 1, ID: id, Index: e.Index, Term: 1, Size: e.Size}, e.Configuration, 1, crc})
	if err != nil {
		return err
	}
	if err := dir.stage(filepath.Join(name, "meta.json"), bytes.NewReader(meta)); err != nil {
		return err
	}
	return dir.stage(fingerprintFile, strings.NewReader(e.fingerprint()))
}
