package validate

import (
	"bytes"
	"fmt"
	"io"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/tinylib/msgp/msgp"

	"lictor/internal/foundation/msgpackcheck"
)

// checkMsgpack verifies that b starts with a complete MessagePack value, so that its length prefixes can be trusted.
func checkMsgpack(b []byte) error {
	if _, err := msgpackcheck.First(b); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	return nil
}

// handle is shared, because a new one rebuilds its type cache. It is safe for concurrent use.
var handle codec.MsgpackHandle

// Decode decodes untrusted MessagePack with memberlist's codec, after verifying its length prefixes.
func Decode(b []byte, out any) error {
	if err := checkMsgpack(b); err != nil {
		return err
	}
	return codec.NewDecoder(bytes.NewReader(b), &handle).Decode(out)
}

// streamDecoder reads MessagePack values from a stream. It allocates only for bytes that have arrived.
type streamDecoder struct {
	in  *msgp.Reader
	raw bytes.Buffer
}

// maxNesting limits the depth of MessagePack values. memberlist and serf use four levels.
const maxNesting = 64

func newStreamDecoder(in io.Reader) *streamDecoder {
	v := &streamDecoder{in: msgp.NewReader(in)}
	v.in.SetMaxRecursionDepth(maxNesting)
	return v
}

func (v *streamDecoder) Decode(out any) error {
	v.raw.Reset()
	if _, err := v.in.CopyNext(&v.raw); err != nil {
		return err
	}
	return Decode(v.raw.Bytes(), out)
}
