package local

import (
	"context"
	"encoding/json"

	"lictor/catalog"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// Servers implements Catalog and CentralConfig. It writes through Caller and reads through Views.
type Servers struct {
	Caller rpc.Caller
	Views  *view.Views
	Node   string // this agent's node name
}

// Register implements Catalog. Servers reject named ports during a rolling upgrade, so a rejected service is registered with its
// default port only. Anti-entropy sync adds the named ports later.
func (s *Servers) Register(ctx context.Context, token string, r *catalog.Register) error {
	_, err := catalog.RegisterMethod.Call(ctx, s.Caller, rpc.Header{Token: token}, r)
	if err != nil && rpc.CodeOf(err) == rpc.Invalid && r.Service != nil && len(r.Service.Ports) > 0 {
		retry, service := *r, *r.Service
		retry.Service, service.Ports = &service, nil
		return s.Register(ctx, token, &retry)
	}
	return err
}

// Deregister implements Catalog.
func (s *Servers) Deregister(ctx context.Context, token string, d *catalog.Deregister) error {
	_, err := catalog.DeregisterMethod.Call(ctx, s.Caller, rpc.Header{Token: token}, d)
	return err
}

// Registered implements Catalog.
func (s *Servers) Registered(ctx context.Context, token string) (*Remote, error) {
	opts := &view.Options{Header: rpc.Header{Token: token}}
	services, err := view.Read(ctx, s.Views, catalog.NodeServicesQuery, opts, catalog.OnNode{Node: s.Node})
	if err != nil {
		return nil, err
	}
	checks, err := view.Read(ctx, s.Views, catalog.NodeChecksQuery, opts, catalog.NodeChecks{Node: s.Node})
	if err != nil {
		return nil, err
	}
	list := services.Value()
	return &Remote{Node: list.Node, Services: list.Services, Checks: checks.Value().Rows}, nil
}

// Resolve implements CentralConfig.
func (s *Servers) Resolve(ctx context.Context, token string, req serviceconfig.Request, minIndex uint64) (*serviceconfig.Resolved, uint64, error) {
	result, err := view.Read(ctx, s.Views, serviceconfig.Query, &view.Options{Header: rpc.Header{Token: token}, MinIndex: minIndex}, req)
	if err != nil {
		return nil, 0, err
	}
	resolved := new(serviceconfig.Resolved)
	return resolved, result.Index(), json.Unmarshal([]byte(result.Value().Text), resolved)
}
