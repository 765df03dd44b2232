package outbound

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	wire "lictor/internal/consulwire"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// These translations let a Lictor secondary datacenter replicate from a Consul primary. All reads are consistent, because the
// secondary deletes what a list omits. In the default mode, a restarted Consul leader answers while it still replays its log.
var replicaCalls = []namedTranslation{
	forMethod(replicator.ListMethod, listReplicated),
	forMethod(replicator.FetchMethod, fetchReplicated),
}

// consistent returns a copy of the call for reading what a secondary datacenter stores or caches.
func (c *call) consistent() *call {
	return c.withOptions(state.ReadOptions{Consistency: state.Consistent})
}

// A replicatedList reads rows, and blocks if the call has an index.
type replicatedList func(ctx context.Context, c *call) (rows []replicator.Row, index uint64, err error)

// A replicatedKind says how to read one kind of rows.
type replicatedKind struct {
	lists []replicatedList
	// fetch reads rows by key. It is nil if the lists return the bodies.
	fetch func(ctx context.Context, c *call, keys []string) ([]replicator.Row, error)
}

func (c *call) replicatedKind(name string) (replicatedKind, error) {
	switch name {
	case aclstore.Policies.Name():
		return replicatedKind{[]replicatedList{listPolicyStubs}, fetchPolicies}, nil
	case aclstore.Roles.Name():
		return replicatedKind{lists: []replicatedList{listRoleRows}}, nil
	case aclstore.Tokens.Name():
		return replicatedKind{[]replicatedList{listTokenStubs}, fetchTokens}, nil
	case configentry.Entries.Name():
		if !c.has(consulversion.ConfigIntentions) {
			return replicatedKind{lists: []replicatedList{listEntryRows, listIntentionRows}}, nil
		}
		return replicatedKind{lists: []replicatedList{listEntryRows}}, nil
	}
	return replicatedKind{}, c.needsLictor("replication of " + name)
}

// list returns the rows of all lists, and an index up to which they include every write. The lists are separate reads, so a later one may
// have an index above a write that an earlier one missed. The earlier lists are therefore read again, without raising the index.
func (k replicatedKind) list(ctx context.Context, c *call) (all []replicator.Row, index uint64, err error) {
	for _, list := range k.lists {
		var at uint64
		if all, at, err = list(ctx, c); err != nil {
			return nil, 0, err
		}
		index = max(index, at, 1)
	}
	for _, list := range k.lists[:len(k.lists)-1] {
		rows, _, err := list(ctx, c)
		if err != nil {
			return nil, 0, err
		}
		all = append(rows, all...)
	}
	return all, index, nil
}

func listReplicated(ctx context.Context, c *call, q *replicator.ListRequest) (*replicator.Listing, error) {
	c = c.consistent()
	kinds := make([]replicatedKind, len(q.Kinds))
	for i, seen := range q.Kinds {
		var err error
		if kinds[i], err = c.replicatedKind(seen.Kind); err != nil {
			return nil, err
		}
	}
	changed, err := awaitReplicatedChange(ctx, c, kinds, q)
	if err != nil {
		return nil, err
	}
	// Consul cannot list the kinds from one state. In reverse order, every row that a listed row refers to is listed too.
	listing := &replicator.Listing{Kinds: make([]replicator.Stubs, len(kinds))}
	for i, kind := range slices.Backward(kinds) {
		stubs := replicator.Stubs{Index: q.Kinds[i].Index}
		var rows []replicator.Row
		if changed {
			if rows, stubs.Index, err = kind.list(ctx, c); err != nil {
				return nil, err
			}
		}
		if stubs.Same = stubs.Index == q.Kinds[i].Index; !stubs.Same {
			stubs.Stubs = wire.ConvertRows(rows, func(r replicator.Row) replicator.Stub { return replicator.Stub{Key: r.Key, Digest: r.Digest} })
		}
		listing.Kinds[i] = stubs
	}
	return listing, nil
}

// awaitReplicatedChange runs a blocking query on each list until the first returns. It reports false if that one timed out.
func awaitReplicatedChange(ctx context.Context, c *call, kinds []replicatedKind, q *replicator.ListRequest) (bool, error) {
	if len(kinds) == 0 || slices.ContainsFunc(q.Kinds, func(seen replicator.KindIndex) bool { return seen.Index == 0 }) {
		return true, nil
	}
	type result struct {
		changed bool
		err     error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	for i, kind := range kinds {
		blocking := *c
		blocking.MinQueryIndex, blocking.MaxQueryTime = q.Kinds[i].Index, min(max(q.Wait, time.Second), followWait)
		for _, list := range kind.lists {
			go func() { // ends with ctx
				_, index, err := list(ctx, &blocking)
				select {
				case results <- result{index != blocking.MinQueryIndex, err}:
				case <-ctx.Done():
				}
			}()
		}
	}
	select {
	case first := <-results:
		return first.changed, first.err
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

func fetchReplicated(ctx context.Context, c *call, q *replicator.FetchRequest) (*replicator.Rows, error) {
	c = c.consistent()
	kind, err := c.replicatedKind(q.Kind)
	if err != nil {
		return nil, err
	}
	if kind.fetch != nil {
		rows, err := kind.fetch(ctx, c, q.Keys)
		return &replicator.Rows{Rows: rows}, err
	}
	rows, _, err := kind.list(ctx, c)
	return &replicator.Rows{Rows: slices.DeleteFunc(rows, func(r replicator.Row) bool { return !slices.Contains(q.Keys, r.Key) })}, err
}

// aclStub returns a row without its body. The digest is made of what both Consul's lists and its rows have.
func aclStub(id string, hash []byte, modifyIndex uint64) replicator.Row {
	return replicator.Row{Key: strings.ToLower(id), Digest: binary.BigEndian.AppendUint64(slices.Clone(hash), modifyIndex)}
}

// appendRow appends a row with its body, which is a pointer.
func appendRow(rows []replicator.Row, row replicator.Row, body any) (_ []replicator.Row, err error) {
	row.Body, err = rpc.Append(nil, body)
	return append(rows, row), err
}

func listPolicyStubs(ctx context.Context, c *call) ([]replicator.Row, uint64, error) {
	stubs, meta, err := listPolicies(ctx, c, nil)
	return wire.ConvertRows(stubs, func(p *aclstore.PolicyStub) replicator.Row { return aclStub(p.ID, p.Hash, p.ModifyIndex) }), meta.Index, err
}

func fetchPolicies(ctx context.Context, c *call, ids []string) (rows []replicator.Row, err error) {
	reply, err := invoke[wire.ACLPoliciesReply](ctx, c, "ACL.PolicyBatchRead", wire.ACLResolveRequest{QueryRequest: c.QueryRequest, PolicyIDs: ids})
	for _, p := range reply.Policies {
		stub := aclStub(p.ID, p.Hash, p.ModifyIndex)
		p.Adopt()
		if rows, err = appendRow(rows, stub, p); err != nil {
			break
		}
	}
	return rows, err
}

func listRoleRows(ctx context.Context, c *call) (rows []replicator.Row, _ uint64, _ error) {
	roles, meta, err := listRoles(ctx, c, &aclstore.ListRoles{})
	for _, r := range roles {
		r.ID = strings.ToLower(r.ID)
		if rows, err = appendRow(rows, aclStub(r.ID, r.Hash, r.ModifyIndex), r); err != nil {
			break
		}
	}
	return rows, meta.Index, err
}

// listTokenStubs omits legacy tokens. Without their rules, they could have more permissions than in the primary.
func listTokenStubs(ctx context.Context, c *call) (rows []replicator.Row, _ uint64, _ error) {
	reply, err := invoke[wire.ACLTokenListReply](ctx, c, "ACL.TokenList", wire.ACLTokenListRequest{QueryRequest: c.QueryRequest, IncludeGlobal: true})
	for _, t := range reply.Tokens {
		if !t.Local && !t.IsLegacy() && !t.Stored().Expired(time.Now()) {
			rows = append(rows, aclStub(t.AccessorID, t.Hash, t.ModifyIndex))
		}
	}
	return rows, reply.Index, err
}

func fetchTokens(ctx context.Context, c *call, ids []string) (rows []replicator.Row, err error) {
	reply, err := invoke[wire.ACLTokenBatchReply](ctx, c, "ACL.TokenBatchRead", wire.ACLTokenBatchRequest{QueryRequest: c.QueryRequest, AccessorIDs: ids})
	for _, t := range reply.Tokens {
		if rows, err = appendRow(rows, aclStub(t.AccessorID, t.Hash, t.ModifyIndex), t.Stored()); err != nil {
			break
		}
	}
	return rows, err
}

func listEntryRows(ctx context.Context, c *call) ([]replicator.Row, uint64, error) {
	found, meta, err := listAllConfigEntries(ctx, c)
	if err != nil {
		return nil, 0, err
	}
	rows, err := entryRows(ctx, c, found.Rows, meta)
	return rows, meta.Index, err
}

// listIntentionRows converts the intentions of a server that predates their config entries.
func listIntentionRows(ctx context.Context, c *call) ([]replicator.Row, uint64, error) {
	all, meta, err := listIntentions(ctx, c, "")
	if err != nil {
		return nil, 0, err
	}
	entries, err := configentry.MergeIntentions(all)
	if err != nil {
		return nil, 0, err
	}
	rows, err := entryRows(ctx, c, entries, meta)
	return rows, meta.Index, err
}

// entryRows fails unless the token may read every entry. Consul filters the list instead, and before 1.11 does not say so.
func entryRows(ctx context.Context, c *call, entries []*configentry.Entry, meta wire.QueryMeta) (rows []replicator.Row, err error) {
	az, err := c.authorizer(ctx)
	if err != nil {
		return nil, err
	}
	if meta.ResultsFilteredByACLs || !az.Allow(acl.Mesh, "", acl.Read) || !az.Allow(acl.Service, "", acl.ReadAll) || !az.Allow(acl.Intention, "", acl.ReadAll) {
		return nil, wire.ErrPartialEntryList
	}
	for _, e := range entries {
		if rows, err = appendRow(rows, replicator.Row{Key: e.Key()}, e); err != nil {
			return nil, err
		}
		last := &rows[len(rows)-1]
		sum := sha256.Sum256(last.Body)
		last.Digest = sum[:]
	}
	return rows, nil
}
