package atrest

import (
	"bytes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"golang.org/x/crypto/chacha20poly1305"
)

// A stream is encrypted in chunks, so it needs constant memory. Sizes are in bytes:
//
//	| 0xc1 "LICTOR" | version (1) | key ID (8) | random nonce prefix (16) | chunk | chunk | ... | last chunk |
//	chunk: | ciphertext (64 KiB; the last may be shorter) | tag (16) |
//	chunk nonce: | nonce prefix (16) | chunk number (7) | last-chunk flag (1) |
//
// Decryption fails if a chunk is missing, duplicated or reordered, or if the stream is truncated.
const (
	streamMagic        = "\xc1LICTOR\x01"
	streamHeaderSize   = len(streamMagic) + 8 + 16
	chunkSize          = 64 << 10
	encryptedChunkSize = chunkSize + chacha20poly1305.Overhead
	maxChunks          = 1 << 56
)

// StreamKey returns the ID of a stream's encryption key from its first 16 bytes; ok is false for plaintext.
func StreamKey(header []byte) (id ID, ok bool) {
	if len(header) < len(streamMagic)+len(id) || string(header[:len(streamMagic)]) != streamMagic {
		return id, false
	}
	return ID(header[len(streamMagic):]), true
}

// PlainSize returns the plaintext size of an encrypted stream of the given size.
func PlainSize(size int64) int64 {
	body := size - int64(streamHeaderSize)
	return max(0, body-(body+encryptedChunkSize-1)/encryptedChunkSize*chacha20poly1305.Overhead)
}

// A chunker holds a stream's cipher state and generates its chunk nonces.
type chunker struct {
	aead  cipher.AEAD
	nonce [chacha20poly1305.NonceSizeX]byte
	aad   []byte
	count uint64
}

func (c *chunker) nextNonce(last bool) ([]byte, error) {
	if c.count >= maxChunks {
		return nil, errors.New("the stream is too long")
	}
	binary.BigEndian.PutUint64(c.nonce[16:], c.count<<8)
	if last {
		c.nonce[23] = 1
	}
	c.count++
	return c.nonce[:], nil
}

// A Writer encrypts a stream, which is incomplete until Close.
type Writer struct {
	chunker
	dst        io.Writer
	chunk      []byte // buffered plaintext
	ciphertext []byte
	err        error
}

// NewWriter starts an encrypted stream bound to location. It returns nil if encryption is off.
func (k *Keys) NewWriter(dst io.Writer, location []byte) (*Writer, error) {
	key := k.primary()
	if key == nil {
		return nil, nil
	}
	w := &Writer{dst: dst, chunk: make([]byte, 0, chunkSize), ciphertext: make([]byte, 0, encryptedChunkSize)}
	rand.Read(w.nonce[:16])
	header := append(append([]byte(streamMagic), key.id[:]...), w.nonce[:16]...)
	w.aead, w.aad = key.streams, additionalData(header[:len(streamMagic)], location)
	_, err := dst.Write(header)
	return w, err
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (n int, err error) {
	for len(p) > 0 && w.err == nil {
		if len(w.chunk) == chunkSize {
			w.flush(false)
		}
		count := min(len(p), chunkSize-len(w.chunk))
		w.chunk = append(w.chunk, p[:count]...)
		p, n = p[count:], n+count
	}
	return n, w.err
}

// Close writes the last chunk. It is idempotent and does not close the underlying writer.
func (w *Writer) Close() error {
	if w.err == nil {
		w.flush(true)
	}
	if errors.Is(w.err, errClosed) {
		return nil
	}
	return w.err
}

var errClosed = errors.New("the stream has ended")

func (w *Writer) flush(last bool) {
	nonce, err := w.nextNonce(last)
	if err != nil {
		w.err = err
		return
	}
	w.ciphertext = w.aead.Seal(w.ciphertext[:0], nonce, w.chunk, w.aad)
	clear(w.chunk)
	w.chunk = w.chunk[:0]
	_, w.err = w.dst.Write(w.ciphertext)
	if last && w.err == nil {
		w.err = errClosed
	}
}

// A reader decrypts a stream.
type reader struct {
	chunker
	src        io.Reader
	ciphertext []byte // one chunk plus one byte of read-ahead, which detects the last chunk
	buffered   int    // valid bytes in ciphertext
	chunk      []byte // unread plaintext
	err        error  // returned once chunk is drained
}

// NewReader decrypts a stream, and passes plaintext through. A truncated or modified stream fails with ErrCorrupt.
func (k *Keys) NewReader(src io.Reader, location []byte) (io.Reader, error) {
	header := make([]byte, streamHeaderSize)
	n, err := io.ReadFull(src, header)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, err
	}
	id, ok := StreamKey(header[:n])
	if !ok {
		if n > 0 && header[0] == streamMagic[0] {
			return nil, ErrCorrupt
		}
		return io.MultiReader(bytes.NewReader(header[:n]), src), nil
	}
	if n < streamHeaderSize {
		return nil, ErrCorrupt
	}
	key, err := k.find(id)
	if err != nil {
		return nil, err
	}
	r := &reader{src: src, ciphertext: make([]byte, encryptedChunkSize+1), chunk: nil}
	copy(r.nonce[:16], header[len(streamMagic)+8:])
	r.aead, r.aad = key.streams, additionalData(header[:len(streamMagic)], location)
	return r, nil
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	for len(r.chunk) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		if err := r.readChunk(); err != nil {
			r.err = err
		}
	}
	n := copy(p, r.chunk)
	r.chunk = r.chunk[n:]
	return n, nil
}

// readChunk decrypts the next chunk. It returns io.EOF together with the last one.
func (r *reader) readChunk() error {
	n, err := io.ReadFull(r.src, r.ciphertext[r.buffered:])
	r.buffered += n
	last := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	if err != nil && !last {
		return fmt.Errorf("read an encrypted stream: %w", err)
	}
	size := min(r.buffered, encryptedChunkSize)
	nonce, err := r.nextNonce(last)
	if err != nil {
		return err
	}
	if r.chunk, err = r.aead.Open(make([]byte, 0, chunkSize), nonce, r.ciphertext[:size], r.aad); err != nil {
		r.chunk = nil
		return ErrCorrupt
	}
	if last {
		return io.EOF
	}
	r.ciphertext[0] = r.ciphertext[encryptedChunkSize]
	r.buffered = 1
	return nil
}
