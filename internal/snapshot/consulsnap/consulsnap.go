// Package consulsnap decodes the rows of a snapshot saved by Consul 1.7 to 2.1. Each data domain interprets its own rows.
package consulsnap

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/tinylib/msgp/msgp"
)

// The state is a stream of MessagePack:
//
//	+--------------------------+     +----------+-----------+     +-----+
//	| {"LastIndex": uint}      | ... | kind (1) | row (any) | ... | EOF |
//	+--------------------------+     +----------+-----------+     +-----+
//
// Consul does not use the bin type: byte slices and 15-byte binary timestamps are encoded as strings.

// A Kind is the first byte of a row.
type Kind byte

// The row kinds that Lictor handles.
const (
	Register        Kind = 0
	KVS             Kind = 2
	Session         Kind = 3
	Tombstone       Kind = 5
	Coordinates     Kind = 6
	PreparedQuery   Kind = 7
	Autopilot       Kind = 9
	Intention       Kind = 12
	ConnectCA       Kind = 13
	CAProviderState Kind = 14
	CAConfig        Kind = 15
	Index           Kind = 16
	Token           Kind = 17
	Policy          Kind = 19
	ConfigEntry     Kind = 22
	Role            Kind = 23
	BindingRule     Kind = 25
	AuthMethod      Kind = 27
	Chunking        Kind = 29
	FederationState Kind = 30
	Metadata        Kind = 31
	VirtualIP       Kind = 32
	FreeVirtualIP   Kind = 33
	KindNames       Kind = 34
	Peering         Kind = 35
	FeatureGates    Kind = 45 // the type of the Raft message; no snapshot with such a row was recorded
)

// Ignorable is added to a kind that older Consul servers may skip.
const Ignorable Kind = 128

// kindNames are the names that Consul's tools print.
var kindNames = map[Kind]string{
	Register: "Register", 1: "Deregister", KVS: "KVS", Session: "Session", 4: "ACL (Deprecated)", Tombstone: "Tombstone",
	Coordinates: "CoordinateBatchUpdate", PreparedQuery: "PreparedQuery", 8: "Txn", Autopilot: "Autopilot", 10: "Area",
	11: "ACLBootstrap", Intention: "Intention", ConnectCA: "ConnectCA", CAProviderState: "ConnectCAProviderState", CAConfig: "ConnectCAConfig",
	Index: "Index", Token: "ACLToken", 18: "ACLTokenDelete", Policy: "ACLPolicy", 20: "ACLPolicyDelete", 21: "ConnectCALeaf",
	ConfigEntry: "ConfigEntry", Role: "ACLRole", 24: "ACLRoleDelete", BindingRule: "ACLBindingRule", 26: "ACLBindingRuleDelete",
	AuthMethod: "ACLAuthMethod", 28: "ACLAuthMethodDelete", Chunking: "ChunkingState", FederationState: "FederationState",
	Metadata: "SystemMetadata", VirtualIP: "ServiceVirtualIP", FreeVirtualIP: "FreeVirtualIP", KindNames: "KindServiceNames",
	Peering: "PeeringWrite", 36: "PeeringDelete", 37: "PeeringTerminateByID", 38: "PeeringTrustBundleWrite",
	39: "PeeringTrustBundleDelete", 40: "PeeringSecretsWrite",
}

// String returns the kind's name, or its number if it is unknown.
func (k Kind) String() string {
	if n, ok := kindNames[k]; ok {
		return n
	}
	return fmt.Sprintf("Unknown(%d)", byte(k))
}

// ErrDamaged reports a truncated or malformed snapshot.
var ErrDamaged = errors.New("the snapshot is damaged")

// Importers wrap these errors with the name of the record and the reason. Neither aborts the import. The text is logged, so it
// must not contain secrets.
var (
	ErrNotSupported = errors.New("skipped")
	ErrChanged      = errors.New("changed") // the record was imported, but not exactly as saved
	// ErrChangedTraffic is an ErrChanged that blocks a migration, but not a restore.
	ErrChangedTraffic = fmt.Errorf("%w the TLS, routing or authorization of", ErrChanged)
)

const (
	maxRowSize = 32 << 20 // bytes per row
	maxValues  = 1 << 20  // values per row
	// maxDepth limits nested lists and maps. It admits a row around the 10,000 levels that encoding/json accepts, which stored
	// opaque configuration can have.
	maxDepth = 10_000 + 16
	// maxPrealloc limits the capacity reserved for the length that a list or map claims, at each level.
	maxPrealloc = 32
)

// A Row is one undecoded snapshot record.
type Row struct {
	Kind Kind
	Raw  []byte // valid until the next row is read
}

// A Reader reads rows in the order in which they were saved.
type Reader struct {
	// LastIndex is the Raft index of the snapshot.
	LastIndex uint64
	in        *msgp.Reader
	raw       bytes.Buffer
}

// HasHeader reports whether head is the start of a Consul state stream. Pass the first 16 bytes, or all if there are fewer.
func HasHeader(head []byte) bool { return bytes.HasPrefix(head, []byte("\x81\xa9LastIndex")) }

// NewReader reads the header and returns a Reader positioned at the first row.
func NewReader(src io.Reader) (*Reader, error) {
	r := &Reader{in: msgp.NewReader(bufio.NewReaderSize(src, 64<<10))}
	raw, err := r.readValue()
	if err != nil {
		return nil, fmt.Errorf("%w: header: %w", ErrDamaged, err)
	}
	header, err := (&Row{Raw: raw}).Fields()
	if err != nil {
		return nil, err
	}
	r.LastIndex = header.Uint("LastIndex")
	return r, nil
}

// Next returns the next row, or io.EOF after the last.
func (r *Reader) Next() (*Row, error) {
	var kind [1]byte
	if _, err := io.ReadFull(r.in, kind[:]); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, io.EOF
		}
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	raw, err := r.readValue()
	if err != nil {
		return nil, fmt.Errorf("%w: a row of kind %s: %w", ErrDamaged, Kind(kind[0]), err)
	}
	return &Row{Kind: Kind(kind[0]), Raw: raw}, nil
}

// readValue reads one encoded value. Memory use depends on the bytes received, not on the lengths that the stream declares.
func (r *Reader) readValue() ([]byte, error) {
	r.raw.Reset()
	_, err := r.in.CopyNext(&limitedBuffer{&r.raw})
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return r.raw.Bytes(), err
}

// A limitedBuffer fails writes that would grow it beyond maxRowSize.
type limitedBuffer struct{ buf *bytes.Buffer }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if b.buf.Len()+len(p) > maxRowSize {
		return 0, fmt.Errorf("longer than %d bytes", maxRowSize)
	}
	return b.buf.Write(p)
}
