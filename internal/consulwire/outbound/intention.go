package outbound

import (
	"cmp"
	"context"
	"time"

	"lictor/catalog/summary"
	wire "lictor/internal/consulwire"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/topology"
	"lictor/internal/rpc"
)

var intentionReads = []namedTranslation{
	forQuery(configentry.ListIntentionsQuery, func(ctx context.Context, c *call, q *configentry.ListIntentions) (configentry.Document, wire.QueryMeta, error) {
		all, meta, err := listIntentions(ctx, c, q.Filter)
		if err != nil {
			return configentry.Document{}, meta, err
		}
		return documentOf(all, meta)
	}),
	forQuery(configentry.OneIntentionQuery, readIntention),
	forQuery(configentry.MatchQuery, matchIntentions),
	forQuery(topology.GatewayIntentionsQuery, listGatewayIntentions),
	forQuery(configentry.CheckQuery, checkConnection),
	forQuery(configentry.RulesQuery, readConnectionRules),
}

// fromIntentions is the inverse of completeIntentions. It never returns nil.
func fromIntentions(all []*configentry.Intention) []*configentry.Intention {
	omitZero := func(t *time.Time) *time.Time {
		if t == nil || t.IsZero() {
			return nil
		}
		return new(t.UTC())
	}
	for _, i := range all {
		i.CreatedAt, i.UpdatedAt = omitZero(i.CreatedAt), omitZero(i.UpdatedAt)
	}
	return nonNil(all)
}

func changeIntention(ctx context.Context, c *call, change *configentry.ChangeIntention) (bool, error) {
	if change.ID == "" && !c.has(consulversion.ConfigIntentions) { // such a server changes intentions only by ID
		i, err := change.Intention()
		if err != nil {
			return false, rpc.Errorf(rpc.Invalid, "%v", err)
		}
		existing, _, err := findIntention(ctx, c, i.SourceName, i.DestinationName)
		switch {
		case err != nil:
			return false, err
		case existing == nil && change.Verb == configentry.DeleteIntention:
			return true, nil
		case existing == nil:
			change.Verb = configentry.CreateIntention
		case change.Verb == configentry.DeleteIntention:
			change.ID = existing.ID
		default:
			change.Verb, change.ID = configentry.UpdateIntention, existing.ID
		}
	}
	_, err := applyIntention(ctx, c, change)
	return true, err
}

// findIntention returns the intention with exactly these names, or nil.
func findIntention(ctx context.Context, c *call, source, destination string) (*configentry.Intention, wire.QueryMeta, error) {
	matches, meta, err := findMatches(ctx, c, "destination", destination)
	for _, i := range matches[destination] {
		if i.SourceName == source && i.DestinationName == destination {
			return i, meta, nil
		}
	}
	return nil, meta, err
}

// applyIntention returns the intention's ID, which Consul chooses for a new one.
func applyIntention(ctx context.Context, c *call, change *configentry.ChangeIntention) (string, error) {
	i, err := change.Intention()
	if err != nil {
		return "", rpc.Errorf(rpc.Invalid, "%v", err)
	}
	if err := cmp.Or(c.requireVersion(len(i.Permissions) > 0, consulversion.L7Intentions), c.requirePeering(i.SourcePeer)); err != nil {
		return "", err
	}
	if change.Verb == configentry.CreateIntention {
		i.ID = ""
	}
	return invoke[string](ctx, c, "Intention.Apply", struct {
		wire.Request
		Op        string
		Intention *configentry.Intention
	}{c.Request, change.Verb, i})
}

func listIntentions(ctx context.Context, c *call, filter string) ([]*configentry.Intention, wire.QueryMeta, error) {
	if err := c.requireVersion(filter != "", consulversion.IntentionFilter); err != nil {
		return nil, wire.QueryMeta{}, err
	}
	reply, err := invoke[wire.IntentionsReply](ctx, c, "Intention.List", wire.IntentionListRequest{QueryRequest: c.filtered(filter), Legacy: new(false)})
	return fromIntentions(reply.Intentions), reply.QueryMeta, err
}

// intentionLookup is intentionQuery for sending. Consul requires the unused parts to be nil.
type intentionLookup struct {
	wire.QueryRequest
	IntentionID  string
	Exact, Check *configentry.Intention
	Match        *wire.IntentionMatchArgs
}

func intentionBetween(source, destination string) *configentry.Intention {
	return &configentry.Intention{SourceNS: wire.DefaultTenancy, SourceName: source, DestinationNS: wire.DefaultTenancy, DestinationName: destination,
		SourceType: "consul"}
}

func readIntention(ctx context.Context, c *call, q *configentry.OneIntention) (configentry.Document, wire.QueryMeta, error) {
	if err := c.requirePeering(q.Peer); err != nil {
		return configentry.Document{}, wire.QueryMeta{}, err
	}
	if q.ID == "" && !c.has(consulversion.ConfigIntentions) {
		i, meta, err := findIntention(ctx, c, q.Source, q.Destination)
		if i == nil {
			return configentry.Document{}, meta, err
		}
		return documentOf(i, meta)
	}
	args := intentionLookup{QueryRequest: c.QueryRequest, IntentionID: q.ID}
	if q.ID == "" {
		args.Exact = intentionBetween(q.Source, q.Destination)
		args.Exact.SourcePeer = q.Peer
	}
	reply, err := invoke[wire.IntentionsReply](ctx, c, "Intention.Get", args)
	switch {
	case rpc.CodeOf(err) == rpc.NotFound, err == nil && len(reply.Intentions) == 0:
		return configentry.Document{}, volatileMeta, nil
	case err != nil:
		return configentry.Document{}, wire.QueryMeta{}, err
	}
	return documentOf(fromIntentions(reply.Intentions)[0], reply.QueryMeta)
}

// findMatches returns the intentions that match each name, in evaluation order. side is "source" or "destination".
func findMatches(ctx context.Context, c *call, side string, names ...string) (map[string][]*configentry.Intention, wire.QueryMeta, error) {
	match := &wire.IntentionMatchArgs{Type: side}
	for _, name := range names {
		match.Entries = append(match.Entries, wire.IntentionMatchEntry{Partition: wire.DefaultTenancy, Namespace: wire.DefaultTenancy, Name: name})
	}
	reply, err := invoke[wire.IntentionMatchReply](ctx, c, "Intention.Match", intentionLookup{QueryRequest: c.QueryRequest, Match: match})
	if err == nil && len(reply.Matches) != len(names) {
		err = undecodable("Intention.Match", errTooFewValues)
	}
	if err != nil {
		return nil, wire.QueryMeta{}, err
	}
	byName := map[string][]*configentry.Intention{}
	for i, name := range names {
		byName[name] = fromIntentions(reply.Matches[i])
	}
	return byName, reply.QueryMeta, nil
}

func matchIntentions(ctx context.Context, c *call, q *configentry.Match) (configentry.Document, wire.QueryMeta, error) {
	side := "destination"
	if q.Source {
		side = "source"
	}
	byName, meta, err := findMatches(ctx, c, side, q.Names.Items()...)
	if err != nil {
		return configentry.Document{}, meta, err
	}
	return documentOf(byName, meta)
}

func listGatewayIntentions(ctx context.Context, c *call, q *summary.GatewayRequest) (configentry.Document, wire.QueryMeta, error) {
	match := &wire.IntentionMatchArgs{Type: "destination",
		Entries: []wire.IntentionMatchEntry{{Partition: wire.DefaultTenancy, Namespace: wire.DefaultTenancy, Name: q.Gateway}}}
	reply, err := invoke[wire.IntentionsReply](ctx, c, "Internal.GatewayIntentions", intentionLookup{QueryRequest: c.QueryRequest, Match: match})
	if err != nil {
		return configentry.Document{}, wire.QueryMeta{}, err
	}
	return documentOf(fromIntentions(reply.Intentions), reply.QueryMeta)
}

func checkConnection(ctx context.Context, c *call, q *configentry.CheckCall) (configentry.Verdict, wire.QueryMeta, error) {
	if q.Own {
		if err := c.requireServiceWrite(ctx, q.Destination); err != nil {
			return configentry.Verdict{}, wire.QueryMeta{}, err
		}
	}
	reply, err := invoke[struct{ Allowed bool }](ctx, c, "Intention.Check",
		intentionLookup{QueryRequest: c.QueryRequest, Check: intentionBetween(q.Source, q.Destination)})
	return configentry.Verdict{Allowed: reply.Allowed, Reason: "Decided by the Consul servers"}, volatileMeta, err
}

func readConnectionRules(ctx context.Context, c *call, q *configentry.RulesFor) (rules configentry.Rules, _ wire.QueryMeta, _ error) {
	byName, meta, err := findMatches(ctx, c, "destination", q.Destination)
	switch {
	case isDenial(err): // without intentions:read, the caller checks each connection
		meta = volatileMeta
	case err != nil:
		return nil, meta, err
	default:
		rules = configentry.RulesOf(byName[q.Destination], !c.Defaults.DenyIntentions)
	}
	return rules, meta, c.requireServiceWrite(ctx, q.Destination)
}
