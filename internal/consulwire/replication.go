package consulwire

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"lictor/catalog/coordinate"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/snapshot/consulexport"
)

// This file serves Consul's secondary datacenters. Their leaders believe any list: they delete the rows that it omits, and update
// only the rows whose Hash differs and whose ModifyIndex is above the index of the previous list. They read policies and roles
// with the same RPCs as users do, so every stale read of those lists counts as replication.
var replicationMethods = map[string]Method{
	"ACL.PolicyBatchRead": readMethod(aclPolicyBatchRead),
	"ACL.TokenBatchRead":  readMethod(aclTokenBatchRead),
	"ConfigEntry.ListAll": readMethod(configEntryListAll),
}

// A Primary describes the datacenter that secondaries replicate from.
type Primary interface {
	// IsEmpty reports whether nothing was ever written to the datacenter or restored into it.
	IsEmpty() bool
	// ConsulVersions lists the versions of the Consul servers in other datacenters.
	ConsulVersions() []string
}

var (
	errEmptyPrimary     = rpc.Errorf(rpc.Internal, "the primary datacenter is empty: replication starts after its first write or snapshot restore")
	ErrPartialEntryList = rpc.Errorf(rpc.PermissionDenied,
		"Permission denied: replicating config entries needs operator:read, and read access to all services and their intentions")
)

// emptyPrimaryWait is how long a secondary's request waits for the first write. The secondary backs off after an error.
const emptyPrimaryWait = 5 * time.Second

// prepareReplication makes a secondary's read safe to act on. A lagging server would omit rows, and an empty datacenter may have
// lost its data.
func (a *Adapter) prepareReplication(ctx context.Context, r *QueryRequest) error {
	r.AllowStale = false
	for end := time.Now().Add(emptyPrimaryWait); isLocal(a.Views, r.Datacenter) && a.Primary.IsEmpty(); {
		if time.Now().After(end) {
			return errEmptyPrimary
		}
		if err := retry.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// prepareIfFederated is prepareReplication for a read that users make too.
func (a *Adapter) prepareIfFederated(ctx context.Context, r *QueryRequest) error {
	names, err := coordinate.NamesMethod.Call(ctx, a.Caller, rpc.Header{}, &struct{}{})
	if err != nil || len(names) < 2 {
		return err
	}
	return a.prepareReplication(ctx, r)
}

// minModifyIndex returns the lowest ModifyIndex for replicated rows. A restore brings back rows with their old indexes, which a
// secondary would take for unchanged.
func (a *Adapter) minModifyIndex(r *QueryRequest) uint64 {
	if !isLocal(a.Views, r.Datacenter) {
		return 0
	}
	return a.Views.Log.DB().Read().Floor()
}

// oldestSecondary returns the oldest Consul version that replicates from this datacenter, or the zero Version.
func (a *Adapter) oldestSecondary() consulversion.Version {
	if a.ACL.Primary != "" {
		return consulversion.Version{}
	}
	return consulversion.OldestOf(a.Primary.ConsulVersions())
}

// warnIgnored logs the features of a replicated row that a secondary lacks. It is rate limited by feature.
func (a *Adapter) warnIgnored(secondary consulversion.Version, missing []consulversion.Feature, kind, name string) {
	for _, f := range missing {
		if a.Warnings.Allow(f.Name) {
			a.Log.Warn("a Consul secondary datacenter ignores replicated data that its version lacks",
				"version", secondary.String(), "feature", f.Name, "needs", f.Since.String(), "example", kind+" "+name)
		}
	}
}

// warnIgnoredEntries is warnIgnored for the config entries that changed after an index.
func (a *Adapter) warnIgnoredEntries(entries []*configentry.Entry, after uint64) {
	secondary := a.oldestSecondary()
	if !secondary.Before(consulversion.Newest) {
		return
	}
	for _, e := range entries {
		listedAsIntentions := e.Kind == configentry.ServiceIntentions && !secondary.Has(consulversion.ConfigIntentions)
		if e.ModifyIndex > after && !listedAsIntentions {
			missing, _ := MissingInEntry(secondary, e) // a stored entry is valid JSON
			a.warnIgnored(secondary, missing, e.Kind, e.Name)
		}
	}
}

func replicatedPolicyList(ctx context.Context, a *Adapter, args *QueryRequest) (ACLPolicyListReply, error) {
	if err := a.prepareIfFederated(ctx, args); err != nil {
		return ACLPolicyListReply{}, err
	}
	policies, meta, err := query(ctx, a, args, aclstore.PoliciesQuery, aclstore.ListPolicies{})
	floor := a.minModifyIndex(args)
	return ACLPolicyListReply{ConvertRows(policies, func(p *aclstore.PolicyStub) *aclstore.PolicyStub {
		stub := *p
		if stub.ModifyIndex = max(p.ModifyIndex, floor); aclstore.IsBuiltinPolicy(p.ID) {
			stub.ModifyIndex = 0 // Consul refuses a change of its built-in rules, and with it all other policies
		}
		return &stub
	}), meta}, err
}

func aclPolicyBatchRead(ctx context.Context, a *Adapter, args *ACLResolveRequest) (reply ACLPoliciesReply, err error) {
	r := QueryRequest{Request: args.Request}
	for _, id := range args.PolicyIDs {
		policy, meta, err := query(ctx, a, &r, aclstore.PolicyQuery, aclstore.Named{ID: id})
		if err != nil {
			return reply, err
		}
		if policy != nil {
			reply.Policies = append(reply.Policies, policy)
		}
		meta.Index = max(meta.Index, reply.Index)
		reply.QueryMeta, r.AllowStale = meta, isLocal(a.Views, r.Datacenter) // the first read has brought this server up to date
	}
	return reply, nil
}

func replicatedRoleList(ctx context.Context, a *Adapter, args *QueryRequest) (ACLRolesReply, error) {
	if err := a.prepareIfFederated(ctx, args); err != nil {
		return ACLRolesReply{}, err
	}
	roles, meta, err := query(ctx, a, args, aclstore.RolesQuery, aclstore.ListRoles{})
	reply, floor := ACLRolesReply{newACLRoles(roles), meta}, a.minModifyIndex(args)
	secondary := a.oldestSecondary()
	for i, r := range reply.Roles {
		a.warnIgnored(secondary, MissingInGrants(secondary, &roles[i].Grants), "role", r.Name)
		r.TemplatedPolicies, r.ModifyIndex = consulexport.WithTemplateVariables(r.TemplatedPolicies), max(r.ModifyIndex, floor)
	}
	return reply, err
}

// replicatedTokenList lists the global tokens.
func replicatedTokenList(ctx context.Context, a *Adapter, args *QueryRequest) (ACLTokenListReply, error) {
	if err := a.prepareReplication(ctx, args); err != nil {
		return ACLTokenListReply{}, err
	}
	tokens, meta, err := query(ctx, a, args, aclstore.TokensQuery, aclstore.ListTokens{})
	reply, floor := ACLTokenListReply{[]*ACLToken{}, meta}, a.minModifyIndex(args)
	secondary := a.oldestSecondary()
	for _, stored := range tokens {
		if !stored.Local {
			a.warnIgnored(secondary, MissingInGrants(secondary, &stored.Grants), "token", stored.AccessorID)
			t := NewACLToken(stored)
			t.TemplatedPolicies, t.ModifyIndex = consulexport.WithTemplateVariables(t.TemplatedPolicies), max(t.ModifyIndex, floor)
			reply.Tokens = append(reply.Tokens, t)
		}
	}
	return reply, err
}

type ACLTokenBatchRequest struct {
	QueryRequest
	AccessorIDs []string
}

type ACLTokenBatchReply struct {
	Tokens   []*ACLToken
	Redacted bool // makes the secondary stop, instead of storing the placeholder as a secret
	QueryMeta
}

func aclTokenBatchRead(ctx context.Context, a *Adapter, args *ACLTokenBatchRequest) (ACLTokenBatchReply, error) {
	wanted := map[string]bool{}
	for _, id := range args.AccessorIDs {
		wanted[strings.ToLower(id)] = true
	}
	all, err := replicatedTokenList(ctx, a, &QueryRequest{Request: args.Request})
	tokens := slices.DeleteFunc(all.Tokens, func(t *ACLToken) bool { return !wanted[strings.ToLower(t.AccessorID)] })
	return ACLTokenBatchReply{tokens, slices.ContainsFunc(tokens, func(t *ACLToken) bool { return t.Stored().Redacted() }), all.QueryMeta}, err
}

type ConfigEntryListAllRequest struct {
	QueryRequest
	Kinds []string // those that the caller knows; absent before Consul 1.9
}

// configEntryListAll sends only kinds that the caller knows. One entry of another kind would make it take none.
func configEntryListAll(ctx context.Context, a *Adapter, args *ConfigEntryListAllRequest) ([]byte, error) {
	if err := a.prepareReplication(ctx, &args.QueryRequest); err != nil {
		return nil, err
	}
	found, meta, err := query(ctx, a, &args.QueryRequest, configentry.ListQuery, configentry.List{})
	if err != nil {
		return nil, err
	}
	if found.Filtered {
		return nil, ErrPartialEntryList
	}
	a.warnIgnoredEntries(found.Rows, args.MinQueryIndex)
	kinds := args.Kinds
	if len(kinds) == 0 {
		kinds = a.kindsOfOldSecondaries()
	}
	values, floor := []any{nil}, a.minModifyIndex(&args.QueryRequest)
	for _, row := range found.Rows {
		if !slices.Contains(kinds, row.Kind) {
			continue
		}
		raised := *row
		raised.ModifyIndex = max(row.ModifyIndex, floor)
		entry, _, err := consulexport.ConfigEntry(&raised)
		if err != nil {
			return nil, err
		}
		values = append(values, row.Kind, entry)
	}
	values[0] = len(values) / 2
	return Encode(append(values, meta)...)
}

// kindsOfOldSecondaries returns the kinds for a caller that names none: those of the oldest version in the federation, or of the
// oldest supported version if gossip lists no server that could be the caller.
func (a *Adapter) kindsOfOldSecondaries() []string {
	v := consulversion.OldestOf(a.Primary.ConsulVersions())
	if v.Has(consulversion.ReplicationByKind) {
		v = consulversion.Oldest
	}
	return slices.DeleteFunc(configentry.Kinds(), func(kind string) bool { return !v.HasKind(kind) })
}

// olderIntentionList serves agents before Consul 1.9, whose secondaries replicate this list by ID and hash. They know neither
// peers nor L7 permissions. Like any L4 proxy, they must deny a connection that only such permissions allow.
func olderIntentionList(ctx context.Context, a *Adapter, args *QueryRequest) (IntentionsReply, error) {
	if !args.AllowStale { // their secondaries ask the leader
		if err := a.prepareIfFederated(ctx, args); err != nil {
			return IntentionsReply{}, err
		}
	}
	reply, err := currentIntentionList(ctx, a, args)
	reply.Intentions = slices.DeleteFunc(reply.Intentions, func(i *configentry.Intention) bool { return i.SourcePeer != "" })
	for _, i := range reply.Intentions {
		if i.Action == "" {
			i.Action = configentry.Deny
		}
		if i.ID == "" {
			i.ID = uuid.NewSHA1(uuid.Nil, []byte(i.SourceName+"\x00"+i.DestinationName)).String()
			content, _ := json.Marshal([]string{i.ID, i.Action, i.Description}) // strings always encode
			sum := sha256.Sum256(content)
			i.Hash = sum[:]
		}
	}
	return reply, err
}
