package gossip

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// KeyringMethod lists or changes the gossip keys of a datacenter's LAN pool and of the WAN pool.
var KeyringMethod = rpc.Method[KeyringRequest, []KeyringResponse]{Name: "Operator.Keyring", AnyServer: true, Idempotent: true, Stateless: true,
	Barrier: rpc.WriteBarrier, Class: rpc.ClassOperator}

// PingServersMethod reports whether a server reaches a third server by LAN gossip. Its argument is the node name of the calling
// server.
var PingServersMethod = rpc.Method[string, bool]{Name: "Gossip.PingServers", AnyServer: true, Idempotent: true, ServersOnly: true,
	ReadOnly: true, BeforeRestore: true}

// KeyringOperation selects the action of a KeyringRequest.
type KeyringOperation string

// The keyring operations.
const (
	ListKeys   KeyringOperation = "list"
	InstallKey KeyringOperation = "install"
	UseKey     KeyringOperation = "use"
	RemoveKey  KeyringOperation = "remove"
)

// A KeyringRequest is an operation on the keyrings of all members.
type KeyringRequest struct {
	Operation   KeyringOperation
	Key         string // in base64; "" when listing
	RelayFactor uint8  // 0 to MaxRelayFactor
	LocalOnly   bool   // only the LAN pool of this datacenter
}

// A KeyringResponse describes the keyring of one pool in the format of the HTTP API.
type KeyringResponse struct {
	WAN         bool
	Datacenter  string
	Segment     string
	Messages    map[string]string `json:",omitempty" msg:"Messages,allownil"` // errors by member name
	Keys        map[string]int    `msg:"Keys,allownil"`                       // member count by installed key
	PrimaryKeys map[string]int    `msg:"PrimaryKeys,allownil"`                // member count by primary key
	NumNodes    int
	Separate    bool `json:"-" msg:"Separate,omitempty"` // see Service
}

// PoolName names the pool in an error.
func (r *KeyringResponse) PoolName() string {
	if r.WAN {
		return "WAN"
	}
	return r.Datacenter + " (LAN)"
}

// A Service handles this package's RPC methods on a server.
type Service struct {
	LAN, WAN   *Pool // WAN may be nil
	Datacenter string
	// Separate says that this datacenter has LAN keys of its own, so operations do not extend to other datacenters.
	Separate bool
}

// PingServers serves PingServersMethod. It requires no ACL permission.
func (s *Service) PingServers(_ context.Context, _ acl.Authorizer, caller *string) (bool, error) {
	others := slices.DeleteFunc(s.LAN.Servers(), func(m Member) bool {
		return !m.IsServer() || m.Status == StatusLeft || m.Name == s.LAN.cfg.NodeName || m.Name == *caller
	})
	return len(s.LAN.Responding(others)) > 0, nil
}

// Keyring applies an operation to the WAN pool and then the LAN pool. If either fails, it returns one error that lists every
// failure.
func (s *Service) Keyring(ctx context.Context, az acl.Authorizer, r *KeyringRequest) ([]KeyringResponse, error) {
	access := acl.Write
	if r.Operation == ListKeys {
		access = acl.Read
	}
	if err := acl.Require(az, acl.Keyring, "", access); err != nil {
		return nil, err
	}
	var responses []KeyringResponse
	var failures []string
	for _, p := range []*Pool{s.WAN, s.LAN} {
		if p == nil || r.LocalOnly && p.cfg.Kind == WAN {
			continue
		}
		report, err := p.applyKeyring(ctx, r)
		if err != nil {
			failures = append(failures, s.describeFailures(p, report, err)...)
		}
		responses = append(responses, KeyringResponse{WAN: p.cfg.Kind == WAN, Datacenter: s.Datacenter, Messages: report.Messages,
			Keys: report.Keys, PrimaryKeys: report.PrimaryKeys, NumNodes: report.NumNodes, Separate: s.Separate})
	}
	if len(failures) > 0 {
		return nil, KeyringError(failures)
	}
	return responses, nil
}

// applyKeyring runs the requested operation in this pool.
func (p *Pool) applyKeyring(ctx context.Context, r *KeyringRequest) (KeyringReport, error) {
	opts := KeyOptions{RelayFactor: r.RelayFactor}
	switch r.Operation {
	case ListKeys:
		return p.ListKeys(ctx, opts)
	case InstallKey:
		return p.InstallKey(ctx, r.Key, opts)
	case UseKey:
		return p.UseKey(ctx, r.Key, opts)
	case RemoveKey:
		return p.RemoveKey(ctx, r.Key, opts)
	}
	return KeyringReport{}, rpc.Errorf(rpc.Invalid, "unknown keyring operation %q", r.Operation)
}

// describeFailures returns the pool's error message, followed by one message per failed member.
func (s *Service) describeFailures(p *Pool, report KeyringReport, err error) []string {
	pool := KeyringResponse{WAN: p.cfg.Kind == WAN, Datacenter: s.Datacenter}
	out := []string{fmt.Sprintf("%s error: %s", pool.PoolName(), err)}
	for _, name := range slices.Sorted(maps.Keys(report.Messages)) {
		out = append(out, name+": "+report.Messages[name])
	}
	for _, name := range report.Unresponsive {
		out = append(out, name+": no response")
	}
	return out
}

// KeyringError joins the failures of a keyring operation in Consul's multi-error format.
func KeyringError(messages []string) error {
	title := "1 error occurred"
	if len(messages) > 1 {
		title = fmt.Sprintf("%d errors occurred", len(messages))
	}
	return rpc.Errorf(rpc.Internal, "%s:\n\t* %s\n\n", title, strings.Join(messages, "\n\t* "))
}
