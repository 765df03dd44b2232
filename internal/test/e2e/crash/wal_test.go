//go:build e2e

package crash

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
)

// A batch is one append to a WAL segment. It consists of frames, each an 8-byte header and a payload padded to 8 bytes. The frame
// types are entry (1), index (2, only in the last batch of a sealed segment) and commit (3, the batch's last frame).
type batch struct {
	start, end int
	hasIndex   bool
	hasDelete  bool           // a KV delete carries no marker
	seqs       map[string]int // highest sequence number, by item name
}

// deletePattern recognizes a KV delete by the field that follows its key.
var deletePattern = regexp.MustCompile(`del/\d+/\d+.Recurse`)

// parseBatches returns the complete batches of a WAL segment.
func parseBatches(content []byte) []batch {
	var batches []batch
	b := batch{start: 32, seqs: map[string]int{}}
	for offset := 32; offset+8 <= len(content); {
		length := int(binary.LittleEndian.Uint32(content[offset+4:]))
		switch content[offset] {
		case 1:
			if offset+8+length > len(content) {
				return batches
			}
			b.hasDelete = b.hasDelete || deletePattern.Match(content[offset+8:offset+8+length])
			for _, m := range markerPattern.FindAllSubmatch(content[offset+8:offset+8+length], -1) {
				n, _ := strconv.Atoi(string(m[2]))
				b.seqs[string(m[1])] = max(b.seqs[string(m[1])], n)
			}
		case 2:
			b.hasIndex = true
		case 3:
			b.end = offset + 8
			batches = append(batches, b)
			b = batch{start: b.end, seqs: map[string]int{}}
			length = 0
		default:
			return batches
		}
		offset += 8 + (length+7)/8*8
	}
	return batches
}

func segmentFiles(t *testing.T, dataDir string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dataDir, "raft", "wal", "*.wal"))
	if err != nil || len(names) == 0 {
		t.Fatal("no WAL segments: ", names, err)
	}
	return names
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func writeFile(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// tearTail simulates a write torn by power loss. It damages the newest segment after the last acknowledged write and returns a
// description of the damage.
func tearTail(t *testing.T, random *rand.Rand, dataDir string, clients []*client) string {
	t.Helper()
	names := segmentFiles(t, dataDir)
	name := names[len(names)-1]
	content := readFile(t, name)
	batches := parseBatches(content)
	if len(batches) == 0 || batches[len(batches)-1].hasIndex {
		return "unchanged: the newest segment is empty or sealed"
	}
	last := batches[len(batches)-1]
	ackedEnd := 32
	for _, b := range batches {
		if hasAcked(b, clients) {
			ackedEnd = b.end
		}
	}
	if ackedEnd == 32 {
		return "unchanged: the newest segment has no acknowledged write"
	}
	switch random.IntN(3) {
	case 0:
		offset := ackedEnd + random.IntN(last.end-ackedEnd+4096)
		writeFile(t, name, content[:min(offset, len(content))])
		return fmt.Sprintf("truncated at %d, %d bytes after the last acknowledged write", offset, offset-ackedEnd)
	case 1:
		if last.start >= ackedEnd {
			offset := last.start + random.IntN(last.end-last.start)
			content[offset] ^= byte(1 + random.IntN(255))
			writeFile(t, name, content)
			return fmt.Sprintf("corrupted at %d in the in-flight write", offset)
		}
		fallthrough
	default:
		return appendTorn(t, random, name, content, last)
	}
}

// appendTorn writes an incomplete batch after the last complete one and returns a description of it.
func appendTorn(t *testing.T, random *rand.Rand, name string, content []byte, last batch) string {
	t.Helper()
	// Omit at least one byte that is not zero, because the zeros that follow in the file could complete the batch's CRC.
	significant := len(bytes.TrimRight(content[last.start:last.end], "\x00"))
	torn := content[last.start : last.start+1+random.IntN(significant-1)]
	grown := append(append([]byte(nil), content[:last.end]...), torn...)
	if rest := last.end + len(torn); rest < len(content) {
		grown = append(grown, content[rest:]...)
	}
	writeFile(t, name, grown)
	return fmt.Sprintf("%d of %d bytes of another write appended", len(torn), last.end-last.start)
}

// hasAcked reports whether b may contain an acknowledged write.
func hasAcked(b batch, clients []*client) bool {
	if b.hasDelete {
		return true
	}
	for _, c := range clients {
		for _, i := range c.items {
			if n, ok := b.seqs[i.name]; ok && n <= i.acked {
				return true
			}
		}
	}
	return false
}

// A corruption describes damage at an arbitrary offset of the newest segment, as a failing disk causes.
type corruption struct {
	description string
	detectable  bool           // the server must refuse to start
	minSeqs     map[string]int // sequence numbers written before the damage, which a server that starts must have
}

// corruptSegment truncates the newest segment or changes one byte of it, at a random offset. It does nothing and returns false if
// the segment is sealed or has fewer than three batches.
func corruptSegment(t *testing.T, random *rand.Rand, dataDir string) (c corruption, ok bool) {
	t.Helper()
	names := segmentFiles(t, dataDir)
	name := names[len(names)-1]
	content := readFile(t, name)
	batches := parseBatches(content)
	if len(batches) < 3 || batches[len(batches)-1].hasIndex {
		return c, false
	}
	c.minSeqs = map[string]int{}
	expect := func(intact []batch) {
		for _, b := range intact {
			for item, n := range b.seqs {
				c.minSeqs[item] = max(c.minSeqs[item], n)
			}
		}
	}
	for _, n := range names[:len(names)-1] {
		expect(parseBatches(readFile(t, n)))
	}
	if random.IntN(2) == 0 {
		offset := 32 + random.IntN(batches[len(batches)-1].end-32)
		for n, b := range batches {
			if b.end <= offset {
				expect(batches[n : n+1])
			}
		}
		c.description = fmt.Sprintf("truncated at %d of %d", offset, batches[len(batches)-1].end)
		writeFile(t, name, content[:offset])
		return c, true
	}
	offset := 32 + random.IntN(batches[len(batches)-2].start-32+1) // at least one intact batch follows the corrupted one
	content[offset] ^= byte(1 + random.IntN(255))
	c.description, c.detectable = fmt.Sprintf("corrupted at %d of %d", offset, batches[len(batches)-1].end), true
	writeFile(t, name, content)
	return c, true
}
