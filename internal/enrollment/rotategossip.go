package enrollment

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"

	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/foundation/retry"
	"lictor/internal/state"
)

const (
	maxRetiredKeys  = 32
	keyringAttempts = 3 // an operation fails if a member joins or stops meanwhile
)

func newGossipKey() string {
	key := make([]byte, 32)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key)
}

// RotateGossipKey serves RotateGossipMethod. It requires keyring:write. It also removes the keys of interrupted rotations.
func (s *Service) RotateGossipKey(ctx context.Context, az acl.Authorizer, _ *struct{}) (bool, error) {
	if err := acl.Require(az, acl.Keyring, "", acl.Write); err != nil {
		return false, err
	}
	if err := s.rotating.Lock(ctx); err != nil {
		return false, err
	}
	defer s.rotating.Unlock()
	if _, _, err := s.read(ctx); err != nil {
		return false, err
	}
	if err := s.awaitEvictions(ctx); err != nil {
		return false, err
	}
	old, key := s.cfg.LAN.Keys(), newGossipKey()
	if err := s.changeKeyring(ctx, az, gossip.InstallKey, key); err != nil {
		return false, err
	}
	if err := s.changeKeyring(ctx, az, gossip.UseKey, key); err != nil {
		return false, err
	}
	if err := s.retireKeys(ctx, old); err != nil {
		return false, err
	}
	for _, key := range old {
		if err := s.changeKeyring(ctx, az, gossip.RemoveKey, key); err != nil {
			return false, err
		}
	}
	s.cfg.Logger.Info("rotated the gossip key", "accessor", az.Accessor())
	return true, nil
}

func (s *Service) changeKeyring(ctx context.Context, az acl.Authorizer, op gossip.KeyringOperation, key string) error {
	for attempt := 1; ; attempt++ {
		_, err := s.cfg.Keyring(ctx, az, &gossip.KeyringRequest{Operation: op, Key: key})
		if err == nil {
			return nil
		}
		if attempt == keyringAttempts || retry.Sleep(ctx, hostsPoll) != nil {
			return fmt.Errorf("the gossip key rotation stopped at its %s step, and is safe to run again: %w", op, err)
		}
	}
}

func (s *Service) retireKeys(ctx context.Context, keys []string) error {
	var hashes []string
	for _, key := range keys {
		hashes = append(hashes, hash(key))
	}
	return s.update(ctx, func(_ *state.Tx, c *Cluster) (*Change, error) {
		all := distinct(hashes, c.RetiredGossipKeys)
		c.RetiredGossipKeys = all[:min(len(all), maxRetiredKeys)]
		return &Change{Cluster: c}, nil
	})
}
