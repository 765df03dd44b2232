package outbound

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/go-msgpack/v2/codec"

	wire "lictor/internal/consulwire"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/rpc"
	"lictor/internal/snapshot/consulexport"
	"lictor/internal/snapshot/consulsnap"
)

var meshWrites = []namedTranslation{
	forMethod(configentry.PutMethod, putConfigEntry),
	forMethod(configentry.DeleteMethod, deleteConfigEntry),
	forMethod(configentry.ChangeIntentionMethod, changeIntention),
	forMethod(configentry.CreateIntentionMethod, applyIntention),
}

var meshReads = []namedTranslation{
	forQuery(configentry.GetQuery, getConfigEntry),
	forQuery(configentry.ListQuery, listConfigEntries),
	forQuery(serviceconfig.Query, readServiceConfig),
	forQuery(discoverychain.Query, readDiscoveryChain),
}

func (c *call) knowsKind(kind string) bool { return c.version().HasKind(kind) }

// checkConfigEntry fails if the server does not know the entry's kind, or would drop one of its fields.
func (c *call) checkConfigEntry(e *configentry.Entry) error {
	missing, err := wire.MissingInEntry(c.version(), e)
	if len(missing) > 0 {
		return c.requireVersion(true, missing[0])
	}
	return err
}

// writeConfigEntry sends a packed write.
func writeConfigEntry[R any](ctx context.Context, c *call, method, op string, e configentry.Entry) (reply R, err error) {
	if err := c.checkConfigEntry(&e); err != nil {
		return reply, err
	}
	e.Hash, e.CreateIndex = 0, 0
	entry, omitted, err := consulexport.ConfigEntry(&e)
	if err != nil {
		return reply, rpc.Errorf(rpc.Invalid, "%v", err)
	}
	if len(omitted) > 0 {
		return reply, c.needsLictor(strings.Join(slices.Sorted(maps.Keys(omitted)), ", "))
	}
	packed, err := wire.Encode(e.Kind, struct {
		wire.Request
		Op    string
		Entry any
	}{c.Request, op, entry})
	if err != nil {
		return reply, err
	}
	return invoke[R](ctx, c, method, packed)
}

func putConfigEntry(ctx context.Context, c *call, p *configentry.Put) (bool, error) {
	op := "upsert"
	if p.Entry.ModifyIndex = p.Index; p.CAS {
		op = "upsert-cas"
	}
	stored, err := writeConfigEntry[bool](ctx, c, "ConfigEntry.Apply", op, p.Entry)
	return stored || !p.CAS, err
}

func deleteConfigEntry(ctx context.Context, c *call, d *configentry.Delete) (bool, error) {
	if err := c.requireVersion(d.CAS, consulversion.ConfigEntryDeleteCAS); err != nil {
		return false, err
	}
	op := "delete"
	if d.CAS {
		op = "delete-cas"
	}
	reply, err := writeConfigEntry[struct{ Deleted bool }](ctx, c, "ConfigEntry.Delete", op,
		configentry.Entry{Kind: d.Kind, Name: d.Name, Text: "{}", ModifyIndex: d.Index})
	return reply.Deleted || !d.CAS, err
}

// fromConfigEntry parses an entry in a reply.
func fromConfigEntry(kind string, raw codec.Raw) (*configentry.Entry, error) {
	if kind == configentry.ProxyDefaults { // it is packed once more
		var inner []byte
		if err := wire.DecodeReply(raw, &inner); err != nil {
			return nil, err
		}
		raw = inner
	}
	fields, err := (&consulsnap.Row{Raw: raw}).Fields()
	if err != nil {
		return nil, err
	}
	fields["Kind"] = kind
	hash, created, modified := fields.Uint("Hash"), fields.Uint("CreateIndex"), fields.Uint("ModifyIndex")
	e, err := configentry.ParseConsul(fields)
	if err != nil {
		return nil, err
	}
	e.Hash, e.CreateIndex, e.ModifyIndex = cmp.Or(hash, e.Hash), created, modified
	return e, nil
}

// readConfigEntries makes a read with a packed reply. unpack is given the reply's values.
func readConfigEntries(ctx context.Context, c *call, method string, args any,
	unpack func(values []codec.Raw) ([]*configentry.Entry, wire.QueryMeta, error)) (found configentry.Listing, meta wire.QueryMeta, err error) {
	packed, err := invoke[[]byte](ctx, c, method, args)
	if err != nil {
		return found, meta, err
	}
	values, err := wire.SplitValues(packed)
	if err == nil && len(values) < 2 {
		err = errTooFewValues
	}
	if err == nil {
		found.Rows, meta, err = unpack(values)
	}
	if err != nil {
		return found, meta, undecodable(method, err)
	}
	found.Filtered = meta.ResultsFilteredByACLs
	return found, meta, nil
}

var errTooFewValues = errors.New("too few values")

// unpackKindsAndEntries reads pairs of a kind and an entry, followed by the metadata.
func unpackKindsAndEntries(values []codec.Raw) (entries []*configentry.Entry, meta wire.QueryMeta, err error) {
	for ; len(values) > 2; values = values[2:] {
		var kind string
		if err := wire.DecodeReply(values[0], &kind); err != nil {
			return nil, meta, err
		}
		e, err := fromConfigEntry(kind, values[1])
		if err != nil {
			return nil, meta, err
		}
		entries = append(entries, e)
	}
	err = wire.DecodeReply(values[len(values)-1], &meta)
	return entries, meta, err
}

func getConfigEntry(ctx context.Context, c *call, q *configentry.Get) (configentry.Listing, wire.QueryMeta, error) {
	if !c.knowsKind(q.Kind) {
		return configentry.Listing{}, volatileMeta, nil
	}
	return readConfigEntries(ctx, c, "ConfigEntry.Get", wire.ConfigEntryQuery{QueryRequest: c.QueryRequest, Kind: q.Kind, Name: q.Name}, unpackKindsAndEntries)
}

func listConfigEntries(ctx context.Context, c *call, q *configentry.List) (configentry.Listing, wire.QueryMeta, error) {
	if err := c.requireVersion(q.Filter != "", consulversion.ConfigEntryFilter); err != nil || !c.knowsKind(q.Kind) {
		return configentry.Listing{}, volatileMeta, err
	}
	if q.Kind == "" && q.Filter == "" {
		return listAllConfigEntries(ctx, c)
	}
	return readConfigEntries(ctx, c, "ConfigEntry.List", wire.ConfigEntryQuery{QueryRequest: c.filtered(q.Filter), Kind: q.Kind},
		func(values []codec.Raw) (entries []*configentry.Entry, _ wire.QueryMeta, _ error) { // a count, the kind and the list
			var list struct {
				Entries []codec.Raw
				wire.QueryMeta
			}
			if err := wire.DecodeReply(values[len(values)-1], &list); err != nil {
				return nil, list.QueryMeta, err
			}
			for _, raw := range list.Entries {
				e, err := fromConfigEntry(q.Kind, raw)
				if err != nil {
					return nil, list.QueryMeta, err
				}
				entries = append(entries, e)
			}
			return entries, list.QueryMeta, nil
		})
}

func listAllConfigEntries(ctx context.Context, c *call) (configentry.Listing, wire.QueryMeta, error) {
	kinds := slices.DeleteFunc(configentry.Kinds(), func(kind string) bool { return !c.knowsKind(kind) })
	return readConfigEntries(ctx, c, "ConfigEntry.ListAll", wire.ConfigEntryListAllRequest{QueryRequest: c.QueryRequest, Kinds: kinds},
		func(values []codec.Raw) ([]*configentry.Entry, wire.QueryMeta, error) {
			return unpackKindsAndEntries(values[1:])
		}) // after a count
}

// documentOf returns a query result that is JSON.
func documentOf(value any, meta wire.QueryMeta) (configentry.Document, wire.QueryMeta, error) {
	text, err := json.Marshal(value)
	return configentry.Document{Text: string(text), Filtered: meta.ResultsFilteredByACLs}, meta, err
}

func readServiceConfig(ctx context.Context, c *call, q *serviceconfig.Request) (configentry.Document, wire.QueryMeta, error) {
	const method = "ConfigEntry.ResolveServiceConfig"
	upstreams := serviceconfig.UpstreamIDs(q.Upstreams)
	packed, err := invoke[[]byte](ctx, c, method, wire.ServiceConfigRequest{
		QueryRequest: c.QueryRequest, Name: q.Service, Mode: q.Mode, MeshGateway: configentry.MeshMode{Mode: q.MeshGateway},
		UpstreamServiceNames: upstreams,
		UpstreamIDs: wire.ConvertRows(upstreams, func(id serviceconfig.UpstreamID) wire.OlderUpstreamID {
			return wire.OlderUpstreamID{ID: id.ServiceName.Name}
		}),
	})
	if err != nil {
		return configentry.Document{}, wire.QueryMeta{}, err
	}
	var reply wire.ServiceConfigReply
	if err := wire.DecodeReply(packed, &reply); err != nil {
		return configentry.Document{}, wire.QueryMeta{}, undecodable(method, err)
	}
	for _, older := range reply.UpstreamIDConfigs {
		reply.UpstreamConfigs = append(reply.UpstreamConfigs, serviceconfig.UpstreamConfig{Upstream: older.Upstream.Current(), Config: older.Config})
	}
	slices.SortStableFunc(reply.UpstreamConfigs, func(a, b serviceconfig.UpstreamConfig) int { // Consul's order is random
		return cmp.Or(cmp.Compare(a.Upstream.ServiceName.Name, b.Upstream.ServiceName.Name), cmp.Compare(a.Upstream.Peer, b.Upstream.Peer))
	})
	return documentOf(reply.Resolved, reply.QueryMeta)
}

func readDiscoveryChain(ctx context.Context, c *call, q *discoverychain.Request) (configentry.Document, wire.QueryMeta, error) {
	overrides := discoverychain.Overrides{OverrideMeshGateway: configentry.MeshMode{Mode: q.MeshGateway}, OverrideProtocol: q.Protocol,
		OverrideConnectTimeout: q.ConnectTimeout}
	reply, err := invoke[wire.DiscoveryChainReply](ctx, c, "DiscoveryChain.Get", struct {
		wire.DiscoveryChainRequest
		EvaluateInNamespace, EvaluateInPartition string
	}{wire.DiscoveryChainRequest{QueryRequest: c.QueryRequest, Overrides: overrides, Name: q.Service,
		EvaluateInDatacenter: cmp.Or(q.Datacenter, c.Datacenter)}, wire.DefaultTenancy, wire.DefaultTenancy})
	if err != nil {
		return configentry.Document{}, wire.QueryMeta{}, err
	}
	return documentOf(struct{ Chain *discoverychain.Chain }{reply.Chain}, reply.QueryMeta)
}
