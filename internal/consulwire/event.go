package consulwire

import (
	"context"

	"lictor/gossip/userevent"
	"lictor/internal/rpc"
)

var eventMethods = map[string]Method{
	"Internal.EventFire": writeMethod(eventFire),
}

type EventFireRequest struct {
	Request
	AllowStale bool // any server may broadcast
	Name       string
	Payload    []byte // the encoded event, with the ID that the client reports to its caller
}

func eventFire(ctx context.Context, a *Adapter, args *EventFireRequest) (QueryMeta, error) {
	e, err := userevent.Decode(args.Payload)
	if err != nil {
		return QueryMeta{}, rpc.Errorf(rpc.Invalid, "failed to decode user event: %v", err)
	}
	if e.Name != args.Name {
		return QueryMeta{}, rpc.Errorf(rpc.Invalid, "event name %q does not match the name %q in its payload", args.Name, e.Name)
	}
	_, err = userevent.FireMethod.Call(ctx, a.Caller, args.header(), e)
	return QueryMeta{Index: 1, KnownLeader: true}, err
}
