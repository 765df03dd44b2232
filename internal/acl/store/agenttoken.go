package store

import (
	"context"
	"fmt"
	"reflect"

	"lictor/internal/acl"
)

// AgentToken returns a local token with the node's identity, for auto_config. It reuses an unmodified token from an earlier
// call. The caller must have authenticated the node and validated its name.
func (s *Service) AgentToken(ctx context.Context, node string) (*Token, error) {
	if !s.enforced() {
		return nil, acl.ErrDisabled
	}
	tx, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	t := Token{Description: fmt.Sprintf("auto_config agent token for node %q", node), Local: true,
		Grants: Grants{NodeIdentities: []NodeIdentity{{node, s.Datacenter}}}}
	for old := range linked(tx, Tokens, toNode, node) {
		if old.Description == t.Description && old.Local && old.ExpirationTime == 0 && reflect.DeepEqual(old.Grants, t.Grants) {
			return old, nil
		}
	}
	if err := prepareNewToken(&t); err != nil {
		return nil, err
	}
	return s.putToken(ctx, &SetToken{Token: t, Create: true})
}
