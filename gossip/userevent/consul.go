package userevent

import (
	"github.com/hashicorp/go-msgpack/v2/codec"

	"lictor/gossip/validate"
)

// consulEvent is an Event in Consul's gossip format.
type consulEvent struct {
	ID            string
	Name          string `codec:"n"`
	Payload       []byte `codec:"p,omitempty"`
	NodeFilter    string `codec:"nf,omitempty"`
	ServiceFilter string `codec:"sf,omitempty"`
	TagFilter     string `codec:"tf,omitempty"`
	Version       int    `codec:"v"`
	LTime         uint64 `codec:"-"`
}

// Decode decodes an untrusted event in Consul's gossip format.
func Decode(payload []byte) (*Event, error) {
	e := new(Event)
	return e, validate.Decode(payload, (*consulEvent)(e))
}

func (e *Event) encode() (payload []byte, err error) {
	err = codec.NewEncoderBytes(&payload, &codec.MsgpackHandle{WriteExt: true}).Encode((*consulEvent)(e))
	return payload, err
}
