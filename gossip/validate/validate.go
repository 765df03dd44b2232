// Package validate checks plaintext gossip messages before memberlist and serf decode them.
//
// Both libraries trust lengths and indexes from unauthenticated senders. A user message that declares 2^62 bytes, a
// member without protocol versions, an empty compressed message or an empty query filter crashes the process. A small
// message can decompress to 100 MB, and the codec allocates 4 GB for an extension that declares that length. A pool
// that accepts plaintext therefore decodes each message here first, with the same codec, and drops unsafe ones.
//
// Encrypted messages are not inspected, because only a holder of the gossip key can produce them. While encryption is
// being enabled a pool accepts both kinds, and trial decryption tells them apart.
//
// A packet is one message. A stream carries one request and one response. Responses are validated too, because
// memberlist connects to any host that claims to be a member.
//
//	+------+----------------------------------------------+
//	| type | body                                         |
//	+------+----------------------------------------------+
//	crc       4 bytes of checksum, then a message
//	compound  n, n lengths of 2 bytes, then n messages
//	compress  msgpack {Algo, Buf}, Buf being LZW of a message
//	user      packet: a message of serf; stream: msgpack {UserMsgLen} and as many bytes
//	push/pull msgpack {Nodes, UserStateLen, Join}, Nodes times msgpack of a member, UserStateLen bytes
//	others    msgpack
package validate

import (
	"errors"

	"github.com/hashicorp/memberlist"
	"golang.org/x/time/rate"
)

// Validator checks the incoming messages of one gossip pool. It is safe for concurrent use.
type Validator struct {
	// encryptedOnly is set if memberlist itself rejects all plaintext.
	encryptedOnly bool
	keyring       *memberlist.Keyring // nil if the pool is not encrypted
	// indirectPings rate limits indirect pings, each of which holds a goroutine in memberlist.
	indirectPings *rate.Limiter
}

// Message types of memberlist.
const (
	msgPing         = 0
	msgIndirectPing = 1
	msgAck          = 2
	msgAlive        = 4
	msgPushPull     = 6
	msgCompound     = 7
	msgUser         = 8
	msgCompress     = 9
	msgEncrypt      = 10
	msgCRC          = 12
	msgError        = 13
)

// Serf message types that contain member names or nested messages. A relayed message is validated by its final recipient.
const (
	serfLeave            = 0
	serfJoin             = 1
	serfQuery            = 4
	serfQueryResponse    = 5
	serfConflictResponse = 6
	serfKeyResponse      = 8
)

// tagsMagic prefixes member metadata that contains tags. pingVersion prefixes an ack payload that contains a coordinate.
const (
	tagsMagic   = 255
	pingVersion = 1
)

const (
	// maxDepth limits message nesting. memberlist nests three levels deep.
	maxDepth = 6
	// These limit the decompressed size of a packet and of a stream, and a stream's compression ratio.
	// The ratio matters because serf retains unknown member names for several minutes.
	maxPacketBytes = 64 << 10
	maxStreamBytes = 24 << 20
	maxRatio       = 64
	// maxName limits member names, in bytes. Serf applies its own limit of 128 only to the local name.
	maxName = 1024
	// maxStateMembers limits the members in one push/pull.
	maxStateMembers = 100_000
	// maxStreamUser limits user messages on a stream. Serf never sends any.
	maxStreamUser = 1 << 20
	// memberVersions is the length of a member's protocol version list.
	memberVersions = 6

	indirectPingRate  = 500
	indirectPingBurst = 1000
)

var errMalformed = errors.New("malformed gossip message")

// New returns a Validator. The keyring is nil for an unencrypted pool. acceptPlaintext is set if an encrypted
// pool also accepts unencrypted messages.
func New(keyring *memberlist.Keyring, acceptPlaintext bool) *Validator {
	return &Validator{encryptedOnly: keyring != nil && !acceptPlaintext, keyring: keyring, indirectPings: rate.NewLimiter(indirectPingRate, indirectPingBurst)}
}
