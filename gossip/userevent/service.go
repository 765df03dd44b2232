package userevent

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// FireMethod broadcasts an event to all agents of a datacenter, which apply its filters themselves. It returns the event with its
// ID.
var FireMethod = rpc.Method[Event, Event]{Name: "Event.Fire", AnyServer: true, Barrier: rpc.LeaderBarrier}

// A Service handles FireMethod on a server.
type Service struct {
	// Broadcast sends an event to all members of the pool, including this agent.
	Broadcast func(name string, payload []byte) error
}

// Fire broadcasts an event. It generates the ID unless the event has one, as those from Consul client agents do.
func (s *Service) Fire(_ context.Context, az acl.Authorizer, e *Event) (Event, error) {
	if !az.Allow(acl.Event, e.Name, acl.Write) {
		return Event{}, errDenied
	}
	if e.TagFilter != "" && e.ServiceFilter == "" {
		return Event{}, rpc.Errorf(rpc.Internal, textTagWithoutService)
	}
	if _, err := e.filters(); err != nil {
		return Event{}, err
	}
	fired := *e
	fired.Version, fired.LTime = version, 0
	if _, err := parseID(e.ID); err != nil {
		fired.ID = uuid.NewString()
	}
	if err := s.broadcast(&fired); err != nil {
		return Event{}, fmt.Errorf(textBroadcast, err)
	}
	return fired, nil
}

func (s *Service) broadcast(e *Event) error {
	payload, err := e.encode()
	if err != nil {
		return err
	}
	return s.Broadcast(prefix+e.Name, payload)
}

// errDenied matches Consul's error, which does not name the missing permission.
var errDenied = rpc.Errorf(rpc.PermissionDenied, "Permission denied")
