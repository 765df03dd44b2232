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
		if name != "" && name != DefaultTenancy {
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
	QueryRequest
	IntentionID  string
	Exact, Check intentionArgs
	Match        IntentionMatchArgs
}

type IntentionMatchArgs struct {
	Type    string
	Entries []IntentionMatchEntry
}

type IntentionMatchEntry struct{ Partition, Namespace, Name string }

type IntentionsReply struct {
	Intentions []*configentry.Intention
	DataOrigin string
	QueryMeta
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

type IntentionListRequest struct {
	QueryRequest
	Legacy *bool // asks for the intentions that are not config entries yet; absent before Consul 1.9
}

func intentionList(ctx context.Context, a *Adapter, args *IntentionListRequest) (IntentionsReply, error) {
	if args.Legacy == nil {
		return olderIntentionList(ctx, a, &args.QueryRequest)
	}
	reply, err := currentIntentionList(ctx, a, &args.QueryRequest)
	if *args.Legacy {
		reply.Intentions, reply.DataOrigin = nil, "legacy"
	}
	return reply, err
}

func currentIntentionList(ctx context.Context, a *Adapter, args *QueryRequest) (IntentionsReply, error) {
	all, meta, err := queryMeshDocument[[]*configentry.Intention](ctx, a, args, configentry.ListIntentionsQuery, configentry.ListIntentions{Filter: args.Filter})
	return IntentionsReply{completeIntentions(all...), "config", meta}, err
}

func intentionGet(ctx context.Context, a *Adapter, args *intentionQuery) (IntentionsReply, error) {
	exact := &args.Exact
	if err := exact.validate(); err != nil {
		return IntentionsReply{}, err
	}
	found, meta, err := queryMeshDocument[*configentry.Intention](ctx, a, &args.QueryRequest, configentry.OneIntentionQuery,
		configentry.OneIntention{ID: args.IntentionID, Source: exact.SourceName, Peer: exact.SourcePeer, Destination: exact.DestinationName})
	if err != nil {
		return IntentionsReply{}, err
	}
	if found == nil {
		return IntentionsReply{}, rpc.Errorf(rpc.NotFound, "Intention not found")
	}
	return IntentionsReply{Intentions: completeIntentions(found), QueryMeta: meta}, nil
}

type IntentionMatchReply struct {
	Matches [][]*configentry.Intention // in the order of the request's entries
	QueryMeta
}

func intentionMatch(ctx context.Context, a *Adapter, args *intentionQuery) (reply IntentionMatchReply, err error) {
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
	byName, meta, err := queryMeshDocument[map[string][]*configentry.Intention](ctx, a, &args.QueryRequest, configentry.MatchQuery,
		configentry.Match{Source: match.Type == "source", Names: catalog.ListOf(names...)})
	reply.QueryMeta = meta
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
	verdict, _, err := query(ctx, a, &args.QueryRequest, configentry.CheckQuery, configentry.CheckCall{Source: check.SourceName, Destination: check.DestinationName})
	reply.Allowed = verdict.Allowed
	return reply, err
}

// DefaultTenancy is the only namespace and partition.
const DefaultTenancy = "default"
