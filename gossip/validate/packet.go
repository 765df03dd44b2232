package validate

import (
	"bytes"
	"compress/lzw"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"io"
	"time"
)

// Packet reports whether the packet is safe to pass to memberlist.
func (v *Validator) Packet(b []byte) bool {
	if len(b) == 0 {
		return false
	}
	if v.encryptedOnly || v.decrypt(b) != nil {
		return true
	}
	w := packetWalker{Validator: v, budget: maxPacketBytes}
	return w.message(b, maxDepth) == nil
}

// A Ping names the target and the sender of a probe.
type Ping struct{ Node, SourceNode string }

// Ping returns the probe in a packet, or the zero value. It ignores a packet that memberlist would drop for its encryption.
func (v *Validator) Ping(b []byte) (ping Ping) {
	if plain := v.decrypt(b); plain != nil || v.encryptedOnly {
		b = plain
	}
	w := packetWalker{Validator: v, budget: maxPacketBytes, ping: &ping}
	_ = w.message(b, maxDepth) // memberlist also handles the parts before a malformed one
	return ping
}

// decrypt returns the content of a packet, or nil unless a key in the keyring decrypts it:
//
//	+---------+----------+--------------------+
//	| version | nonce 12 | ciphertext, tag 16 |
//	+---------+----------+--------------------+
func (v *Validator) decrypt(b []byte) []byte {
	const version, nonce = 1, 12
	if v.keyring == nil || len(b) < version+nonce || b[0] > 1 {
		return nil
	}
	for _, key := range v.keyring.GetKeys() {
		block, err := aes.NewCipher(key)
		if err != nil {
			continue
		}
		gcm, err := cipher.NewGCM(block)
		if err != nil {
			continue
		}
		if plain, err := gcm.Open(nil, b[version:version+nonce], b[version+nonce:], nil); err == nil {
			return plain
		}
	}
	return nil
}

// packetWalker visits the nested messages of one packet. budget is the remaining decompressed size in bytes.
type packetWalker struct {
	*Validator
	budget int
	ping   *Ping // receives a probe; nil when the packet is validated
}

func (w *packetWalker) message(b []byte, depth int) error {
	if len(b) == 0 || depth == 0 {
		return errMalformed
	}
	body := b[1:]
	switch b[0] {
	case msgCRC:
		if len(b) < 5 {
			return errMalformed
		}
		return w.message(b[5:], depth-1)
	case msgCompound:
		return w.compound(body, depth-1)
	case msgCompress:
		plain, err := decompress(body, w.budget)
		if err != nil {
			return err
		}
		w.budget -= len(plain)
		return w.message(plain, depth-1)
	case msgUser:
		return checkSerf(body)
	case msgPing:
		if w.ping != nil {
			return Decode(body, w.ping)
		}
	case msgIndirectPing:
		if w.ping == nil && !w.indirectPings.AllowN(time.Now(), 1) {
			return errMalformed
		}
	case msgAlive:
		var member struct {
			Node string
			Meta []byte
		}
		if err := Decode(body, &member); err != nil {
			return err
		}
		return checkMember(member.Node, member.Meta)
	case msgAck:
		var ack struct{ Payload []byte }
		if err := Decode(body, &ack); err != nil {
			return err
		}
		return checkNested(ack.Payload, pingVersion)
	}
	return checkMsgpack(body)
}

// compound validates each part of a compound message. Like memberlist, it ignores a truncated last part.
func (w *packetWalker) compound(b []byte, depth int) error {
	if len(b) < 1 || len(b) < 1+2*int(b[0]) {
		return errMalformed
	}
	n := int(b[0])
	lengths, rest := b[1:1+2*n], b[1+2*n:]
	for i := range n {
		size := int(binary.BigEndian.Uint16(lengths[2*i:]))
		if size > len(rest) {
			return nil
		}
		if size > 0 {
			if err := w.message(rest[:size], depth); err != nil {
				return err
			}
		}
		rest = rest[size:]
	}
	return nil
}

// decompress returns the payload of a compressed message. An empty payload is an error.
func decompress(b []byte, limit int) ([]byte, error) {
	var c struct {
		Algo uint8
		Buf  []byte
	}
	if err := Decode(b, &c); err != nil {
		return nil, err
	}
	return inflate(c.Algo, c.Buf, limit)
}

func inflate(algo uint8, packed []byte, limit int) ([]byte, error) {
	if algo != 0 {
		return nil, errMalformed
	}
	r := lzw.NewReader(bytes.NewReader(packed), lzw.LSB, 8)
	defer r.Close()
	plain, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(plain) == 0 || len(plain) > limit {
		return nil, errMalformed
	}
	return plain, nil
}
