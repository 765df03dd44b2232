package consulwire

import (
	"cmp"
	"context"
	"time"

	"github.com/google/uuid"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
)

var intentionMethods = map[string]Method{
	"Intention.Apply": writeMethod(intentionApply),
	"Intention.Check": readMethod(intentionCheck),
	"Intention.Get":   readMethod(intentionGet),
	"Intention.List":  readMethod(intentionList),
	"Intention.Match": readMethod(intentionMatch),
}

// intentionArgs is an intention in a request. The domain ignores its derived fields, such as indexes and times.
type intentionArgs struct {
	configentry.Intention
	SourcePartition, DestinationPartition, SourceSamenessGroup string
}

func (i *intentionArgs) validate() error {
	if i.SourceSamenessGroup != "" {
		return rpc.Errorf(rpc.Invalid, "sameness groups are a Consul Enterprise feature")
	}
	return checkIntentionTenancy(i.SourceNS, i.DestinationNS, i.SourcePartition, i.DestinationPartition)
}

func checkIntentionTenancy(names ...string) error {
	for _, name := range names {
		if name != "" && name != defaultTenancy {
			return rpc.Errorf(rpc.Invalid, "%q: namespaces and partitions are a Consul Enterprise feature", name)
		}
	}
	return nil
}

// An intentionWrite has no datacenter, because intentions are written in the primary.
type intentionWrite struct {
	Token     string
	Op        string
	Intention intentionArgs
}

func (w *intentionWrite) change() (*configentry.ChangeIntention, error) {
	if err := w.Intention.validate(); err != nil {
		return nil, err
	}
	i := &w.Intention.Intention
	switch w.Op {
	case configentry.CreateIntention:
		if i.ID != "" {
			return nil, rpc.Errorf(rpc.Invalid, "ID must be empty when creating a new intention")
		}
		i.ID = uuid.NewString()
		return configentry.Legacy(i, w.Op)
	case configentry.UpdateIntention:
		return configentry.Legacy(i, w.Op)
	case configentry.UpsertIntention:
		return configentry.Exact(i, w.Op)
	case configentry.DeleteIntention:
		if i.ID != "" {
			return &configentry.ChangeIntention{Verb: w.Op, ID: i.ID}, nil
		}
		return configentry.Exact(i, w.Op)
	}
	return nil, rpc.Errorf(rpc.Invalid, "invalid intention operation %q", w.Op)
}

func intentionApply(ctx context.Context, a *Adapter, args *intentionWrite) (id string, err error) {
	change, err := args.change()
	if err != nil {
		return "", err
	}
	return change.Send(ctx, a.Caller, rpc.Header{Token: args.Token})
}

type intentionQuery struct {
	queryRequest
	IntentionID  string
	Exact, Check intentionArgs
	Match        intentionMatchArgs
}

type intentionMatchArgs struct {
	Type    string
	Entries []intentionMatchEntry
}

type intentionMatchEntry struct{ Partition, Namespace, Name string }

type intentionsReply struct {
	Intentions []*configentry.Intention
	DataOrigin string
	queryMeta
}

// completeIntentions fills in the empty values that Consul sends and JSON omits.
func completeIntentions(all ...*configentry.Intention) []*configentry.Intention {
	for _, i := range all {
		i.CreatedAt, i.UpdatedAt = cmp.Or(i.CreatedAt, &time.Time{}), cmp.Or(i.UpdatedAt, &time.Time{})
		if i.ID != "" && i.Meta == nil {
			i.Meta = map[string]string{}
		}
	}
	return all
}

type intentionListRequest struct {
	queryRequest
	Legacy *bool // asks for the intentions that are not config entries yet; absent before Consul 1.9
}

func intentionList(ctx context.Context, a *Adapter, args *intentionListRequest) (intentionsReply, error) {
	if args.Legacy == nil {
		return olderIntentionList(ctx, a, &args.queryRequest)
	}
	reply, err := currentIntentionList(ctx, a, &args.queryRequest)
	if *args.Legacy {
		reply.Intentions, reply.DataOrigin = nil, "legacy"
	}
	return reply, err
}

func currentIntentionList(ctx context.Context, a *Adapter, args *queryRequest) (intentionsReply, error) {
	all, meta, err := queryMeshDocument[[]*configentry.Intention](ctx, a, args, configentry.ListIntentionsQuery, configentry.ListIntentions{Filter: args.Filter})
	return intentionsReply{completeIntentions(all...), "config", meta}, err
}

func intentionGet(ctx context.Context, a *Adapter, args *intentionQuery) (intentionsReply, error) {
	exact := &args.Exact
	if err := exact.validate(); err != nil {
		return intentionsReply{}, err
	}
	found, meta, err := queryMeshDocument[*configentry.Intention](ctx, a, &args.queryRequest, configentry.OneIntentionQuery,
		configentry.OneIntention{ID: args.IntentionID, Source: exact.SourceName, Peer: exact.SourcePeer, Destination: exact.DestinationName})
	if err != nil {
		return intentionsReply{}, err
	}
	if found == nil {
		return intentionsReply{}, rpc.Errorf(rpc.NotFound, "Intention not found")
	}
	return intentionsReply{Intentions: completeIntentions(found), queryMeta: meta}, nil
}

type intentionMatchReply struct {
	Matches [][]*configentry.Intention // in the order of the request's entries
	queryMeta
}

func intentionMatch(ctx context.Context, a *Adapter, args *intentionQuery) (reply intentionMatchReply, err error) {
	match := &args.Match
	if match.Type != "source" && match.Type != "destination" {
		return reply, rpc.Errorf(rpc.Invalid, "invalid intention match type %q: use source or destination", match.Type)
	}
	if len(match.Entries) > configentry.MaxMatchNames {
		return reply, rpc.Errorf(rpc.Invalid, "intention match names %d services: at most %d are allowed", len(match.Entries), configentry.MaxMatchNames)
	}
	var names []string
	for _, e := range match.Entries {
		if err := checkIntentionTenancy(e.Partition, e.Namespace); err != nil {
			return reply, err
		}
		names = append(names, e.Name)
	}
	byName, meta, err := queryMeshDocument[map[string][]*configentry.Intention](ctx, a, &args.queryRequest, configentry.MatchQuery,
		configentry.Match{Source: match.Type == "source", Names: catalog.ListOf(names...)})
	reply.queryMeta = meta
	for _, name := range names {
		reply.Matches = append(reply.Matches, completeIntentions(byName[name]...))
	}
	return reply, err
}

func intentionCheck(ctx context.Context, a *Adapter, args *intentionQuery) (reply struct{ Allowed bool }, err error) {
	check := &args.Check
	if err := check.validate(); err != nil {
		return reply, err
	}
	if check.SourceName == "" || check.DestinationName == "" {
		return reply, rpc.Errorf(rpc.Invalid, "intention check requires a source and a destination")
	}
	if check.SourceType != "" && check.SourceType != "consul" {
		return reply, rpc.Errorf(rpc.Invalid, "unsupported SourceType: %q", check.SourceType)
	}
	verdict, _, err := query(ctx, a, &args.queryRequest, configentry.CheckQuery, configentry.CheckCall{Source: check.SourceName, Destination: check.DestinationName})
	reply.Allowed = verdict.Allowed
	return reply, err
}
