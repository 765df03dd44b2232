package validate

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/memberlist"

	"lictor/internal/test/kit/gossipmsg"
)

func TestRejectsMalformedMessages(t *testing.T) {
	v := New(nil, true)
	packets, streams := gossipmsg.Malformed()
	for name, b := range packets {
		if v.Packet(b) {
			t.Errorf("packet %q was accepted", name)
		}
	}
	for name, b := range streams {
		if _, err := v.Stream(gossipmsg.NewConn(b)); err == nil {
			t.Errorf("stream %q was accepted", name)
		}
	}
}

func TestAcceptsValidMessages(t *testing.T) {
	v := New(nil, true)
	ping := gossipmsg.Encode(msgPing, map[string]any{"SeqNo": 1, "Node": "n"})
	for name, b := range map[string][]byte{
		"ping": ping, "compound": gossipmsg.Compound(ping, gossipmsg.Query("q", []byte("x"))), "query": gossipmsg.Query("_serf_list-keys", gossipmsg.Encode(7, map[string]any{"Key": ""})),
		"deep": append([]byte{msgCRC, 0, 0, 0, 0}, gossipmsg.Compress(gossipmsg.Compound(ping, gossipmsg.Query("_serf_ping", nil)))...),
	} {
		if !v.Packet(b) {
			t.Errorf("packet %q was rejected", name)
		}
	}
	vsn := []byte{1, 5, 2, 2, 5, 4}
	for name, b := range map[string][]byte{
		"ping": ping, "compressed": gossipmsg.Compress(gossipmsg.PushPull(1, 3, gossipmsg.Member(vsn), []byte("abc"))),
		"state": gossipmsg.PushPull(1, 3, gossipmsg.Member(vsn), []byte("abc")), "encrypted": {msgEncrypt, 1, 2},
	} {
		head, err := v.Stream(gossipmsg.NewConn(b))
		if err != nil || !bytes.HasPrefix(b, head) || len(head) == 0 {
			t.Errorf("stream %q: %v", name, err)
		}
	}
}

func TestAcceptsEncryptedPacketsInMixedMode(t *testing.T) {
	key := bytes.Repeat([]byte{1}, 32)
	ring, err := memberlist.NewKeyring([][]byte{bytes.Repeat([]byte{2}, 16), key}, key)
	if err != nil {
		t.Fatal(err)
	}
	v := New(ring, true)
	for nonce := range 256 {
		if b := encryptedPacket(t, key, byte(nonce)); !v.Packet(b) {
			t.Errorf("encrypted packet was rejected: %x", b)
		}
	}
	if v.Packet(encryptedPacket(t, bytes.Repeat([]byte{3}, 32), 0xc1)) {
		t.Error("packet encrypted with another key was accepted")
	}
	packets, _ := gossipmsg.Malformed()
	for name, b := range packets {
		if v.Packet(b) {
			t.Errorf("packet %q was accepted", name)
		}
	}
}

func encryptedPacket(t *testing.T, key []byte, nonce byte) []byte {
	t.Helper()
	block, err := aes.NewCipher(key)
	if err != nil {
		t.Fatal(err)
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		t.Fatal(err)
	}
	head := append([]byte{1, nonce}, make([]byte, gcm.NonceSize()-1)...)
	return gcm.Seal(head, head[1:], []byte{msgPing}, nil)
}

func TestRateLimitsIndirectPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := New(nil, true)
		passed := 0
		for range 10 * indirectPingBurst {
			if v.Packet(gossipmsg.Encode(msgIndirectPing, map[string]any{"SeqNo": 1, "Node": "n"})) {
				passed++
			}
		}
		if passed != indirectPingBurst {
			t.Errorf("%d indirect pings passed", passed)
		}
	})
}
