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
	Log     state.Log
	Expiry  *Expiry // nil ignores TTLs
	Deletes *DeleteLimiter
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

// Delete serves DeleteMethod. It requires key:write.
func (s *Service) Delete(ctx context.Context, az acl.Authorizer, d *Delete) (bool, error) {
	if d.Recurse {
		_, err := s.DeleteTree(ctx, az, d)
		return err == nil, err
	}
	if err := acl.Require(az, acl.Key, d.Key, acl.Write); err != nil {
		return false, err
	}
	if d.Key == "" {
		return false, ErrMissingKey
	}
	return s.apply(ctx, d)
}

// DeleteTree serves a Delete that has Recurse set. It requires write permission on every key under the prefix.
func (s *Service) DeleteTree(ctx context.Context, az acl.Authorizer, d *Delete) (Removal, error) {
	if err := acl.Require(az, acl.Key, d.Key, acl.WritePrefix); err != nil {
		return Removal{}, err
	}
	done, err := s.Deletes.AdmitTrees(ctx, az, d.Key)
	if err != nil {
		return Removal{}, err
	}
	defer done()
	result, err := s.Log.Apply(ctx, d)
	if err != nil {
		return Removal{}, err
	}
	return result.(Removal), nil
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
