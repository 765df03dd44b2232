package kv

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// The KV write RPCs. Both return false if a check-and-set failed.
var (
	PutMethod    = rpc.Method[Put, bool]{Name: "KV.Put"}
	DeleteMethod = rpc.Method[Delete, bool]{Name: "KV.Delete"}
)

// A Service serves the KV RPCs and queries on a server.
type Service struct {
	Log    state.Log
	Expiry *Expiry // nil ignores TTLs
}

// Put serves PutMethod. It requires key:write.
func (s *Service) Put(ctx context.Context, az acl.Authorizer, p *Put) (bool, error) {
	if err := acl.Require(az, acl.Key, p.Key, acl.Write); err != nil {
		return false, err
	}
	if p.Key == "" {
		return false, ErrMissingKey
	}
	if err := CheckTTL(p.TTL); err != nil {
		return false, err
	}
	written, err := s.apply(ctx, p)
	if written && p.TTL != "" {
		s.Expiry.Reset(p.Key)
	}
	return written, err
}

// Delete serves DeleteMethod. A recursive delete requires write permission on every key under the prefix.
func (s *Service) Delete(ctx context.Context, az acl.Authorizer, d *Delete) (bool, error) {
	access := acl.Write
	if d.Recurse {
		access = acl.WritePrefix
	}
	if err := acl.Require(az, acl.Key, d.Key, access); err != nil {
		return false, err
	}
	if d.Key == "" && !d.Recurse {
		return false, ErrMissingKey
	}
	return s.apply(ctx, d)
}

func (s *Service) apply(ctx context.Context, cmd state.Command) (bool, error) {
	result, err := s.Log.Apply(ctx, cmd)
	if err != nil {
		return false, err
	}
	return result.(bool), nil
}

// ErrMissingKey is returned for a write without a key.
var ErrMissingKey = rpc.Errorf(rpc.Invalid, "Missing key name")
