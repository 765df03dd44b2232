package enrollment

import (
	"context"
	"errors"

	"github.com/google/uuid"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/state"
)

// UIRules are the permissions of the web UI's read-only token.
const UIRules = `service_prefix "" { policy = "read" intentions = "read" }
node_prefix "" { policy = "read" }
session_prefix "" { policy = "read" }
operator = "read"
`

const createdBy = "Created by lictor cluster create"

// NewFounding generates the secrets of a cluster whose first server is node.
func NewFounding(a *Authority, node string) (*Founding, error) {
	server, serverErr := a.newJoinToken(RoleServer)
	client, clientErr := a.newJoinToken(RoleClient)
	if err := errors.Join(ValidateNode(node), serverErr, clientErr); err != nil {
		return nil, err
	}
	return &Founding{Authority: *a, Node: node, ManagementToken: uuid.NewString(), AgentToken: uuid.NewString(), DNSToken: uuid.NewString(),
		UIToken: uuid.NewString(), GossipKey: newGossipKey(), ServerToken: server.Encode(), ClientToken: client.Encode()}, nil
}

// IsSecondary reports whether the record creates or rebuilds a secondary datacenter.
func (f *Founding) IsSecondary() bool {
	return f.Federation.IsSecondary(f.Authority.Settings.Datacenter)
}

// HasUIToken reports whether UIToken is created. A rebuild's snapshot has one, and a secondary datacenter cannot create its policy.
func (f *Founding) HasUIToken() bool { return !f.Rebuild && !f.IsSecondary() }

// Response returns what the first server starts from.
func (f *Founding) Response(address, csr string) (*Response, error) {
	resp, err := f.Authority.Issue(&Host{Node: f.Node, Role: RoleServer, Address: address}, csr)
	if err != nil {
		return nil, err
	}
	resp.GossipKeys, resp.AgentToken, resp.DNSToken, resp.Primary = []string{f.GossipKey}, f.AgentToken, f.DNSToken, f.Federation.Primary()
	return resp, nil
}

// Found bootstraps ACLs and stores the founding record, unless the cluster is enrolled. A new leader calls it before it serves RPCs.
func (s *Service) Found(ctx context.Context, f *Founding) error {
	db := s.cfg.Log.DB()
	if !Clusters.Empty(db) {
		return nil
	}
	if err := s.cfg.BootstrapACLs(ctx, f.ManagementToken); err != nil {
		return err
	}
	policy := aclstore.NewPolicy(db.ReadUnwatched(), "lictor-ui", createdBy, UIRules)
	if !f.IsSecondary() {
		if _, err := s.cfg.Log.Apply(ctx, policy); err != nil {
			return err
		}
	}
	change, err := f.change(db.ReadUnwatched(), aclstore.Link{ID: policy.Policy.ID, Name: policy.Policy.Name})
	if err == nil {
		_, err = s.cfg.Log.Apply(ctx, change)
	}
	return err
}

func (f *Founding) change(tx *state.Tx, uiPolicy aclstore.Link) (*Change, error) {
	management := aclstore.FindSecret(tx, f.ManagementToken)
	h := Host{Node: f.Node, Role: RoleServer, Revision: f.Authority.Revision()}
	tokens := h.ensureTokens(tx, f.Authority.Settings.Datacenter, &Response{AgentToken: f.AgentToken, DNSToken: f.DNSToken})
	if f.IsSecondary() { // it works before the first replication, and replication does not delete it
		management = new(aclstore.NewLocalToken(f.ManagementToken, "Enrollment: local management token", aclstore.ManagementGrants()))
		tokens = append(tokens, *management)
	} else if management == nil {
		return nil, errors.New("the management token was not created")
	}
	if f.HasUIToken() {
		tokens = append(tokens, aclstore.NewLocalToken(f.UIToken, "Enrollment: web UI token", aclstore.Grants{Policies: []aclstore.Link{uiPolicy}}))
	}
	change := &Change{Version: version(tx), Hosts: []Host{h}, ACLTokens: tokens,
		Cluster: &Cluster{Authority: f.Authority, Federation: f.Federation, ManagementAccessor: management.AccessorID, Rebuilding: f.Rebuild}}
	for _, text := range []string{f.ServerToken, f.ClientToken} {
		t, err := ParseJoinToken(text)
		if err != nil {
			return nil, err
		}
		change.JoinTokens = append(change.JoinTokens, t.record(createdBy, defaultTTL(t.Role)))
	}
	return change, nil
}
