package validation

import (
	"crypto/sha256"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A Cache skips the validation of messages that have not changed, because encoding a message costs far less than checking it.
// It holds a digest of each valid message of the current and the previous round. The zero value is ready for use by one goroutine.
type Cache struct {
	current, previous map[digest]bool
	buffer            []byte
}

type digest struct {
	messageType protoreflect.FullName
	sum         [sha256.Size]byte
}

// NextRound evicts the messages that were not checked since the last call.
func (c *Cache) NextRound() { c.previous, c.current = c.current, nil }

// Check has the result of the function Check.
func (c *Cache) Check(m proto.Message) (err error) {
	if c.buffer, err = (proto.MarshalOptions{Deterministic: true}).MarshalAppend(c.buffer[:0], m); err != nil {
		return Check(m)
	}
	key := digest{proto.MessageName(m), sha256.Sum256(c.buffer)}
	if !c.previous[key] {
		if err := Check(m); err != nil {
			return err
		}
	}
	if c.current == nil {
		c.current = make(map[digest]bool, len(c.previous))
	}
	c.current[key] = true
	return nil
}
