package consulwire

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/summary"
)

// Unless gateway federation is in effect, Lictor stores no federation states, and reads the mesh gateways from each datacenter's catalog.
var federationMethods = map[string]Method{
	"FederationState.Apply":            ifStoring(writeMethod(federationApply), writeMethod(federationDiscard)),
	"FederationState.Get":              ifStoring(readMethod(storedGet), readMethod(federationGet)),
	"FederationState.List":             ifStoring(readMethod(storedList), readMethod(federationList)),
	"FederationState.ListMeshGateways": ifStoring(readMethod(storedMeshGateways), readMethod(federationListMeshGateways)),
}

// federationDiscard accepts a secondary's mesh gateways without storing them. An error would make it retry forever.
func federationDiscard(context.Context, *Adapter, *Request) (bool, error) { return true, nil }

// federationTimeout limits how long a list waits for other datacenters.
const federationTimeout = 3 * time.Second

// readFederationState returns a state with the time and the index of this read.
func readFederationState(ctx context.Context, a *Adapter, r *QueryRequest) (*FederationState, QueryMeta, error) {
	gateways, meta, err := query(ctx, a, r, summary.MeshGatewaysQuery, struct{}{})
	return &FederationState{Datacenter: cmp.Or(r.Datacenter, a.Datacenter), MeshGateways: ConvertRows(gateways, ToHealthEntry),
		UpdatedAt: time.Now().UTC(), PrimaryModifyIndex: meta.Index, CreateIndex: meta.Index, ModifyIndex: meta.Index}, meta, err
}

// federationGetRequest asks TargetDatacenter for the state of Datacenter.
type federationGetRequest struct {
	QueryRequest
	TargetDatacenter string
}

type federationGetReply struct {
	State *FederationState // nil for an unknown datacenter
	QueryMeta
}

func federationGet(ctx context.Context, a *Adapter, args *federationGetRequest) (reply federationGetReply, err error) {
	target := args.QueryRequest
	target.Datacenter = args.TargetDatacenter
	names, err := coordinate.NamesMethod.Call(ctx, a.Caller, target.header(), &struct{}{})
	switch {
	case err != nil:
	case slices.Contains(names, args.Datacenter):
		reply.State, reply.QueryMeta, err = readFederationState(ctx, a, &args.QueryRequest)
	default:
		_, reply.QueryMeta, err = readFederationState(ctx, a, &target)
	}
	return reply, err
}

// FederationListReply is the reply of FederationState.List.
type FederationListReply struct {
	States []*FederationState
	QueryMeta
}

func federationList(ctx context.Context, a *Adapter, args *QueryRequest) (FederationListReply, error) {
	states, meta, err := readAllDatacenters(ctx, a, args, readFederationState)
	reply := FederationListReply{QueryMeta: meta}
	for _, name := range slices.Sorted(maps.Keys(states)) {
		reply.States = append(reply.States, states[name])
	}
	return reply, err
}

// FederationGatewaysReply is the reply of FederationState.ListMeshGateways.
type FederationGatewaysReply struct {
	DatacenterNodes map[string][]HealthEntry
	QueryMeta
}

func federationListMeshGateways(ctx context.Context, a *Adapter, args *QueryRequest) (FederationGatewaysReply, error) {
	gateways, meta, err := readAllDatacenters(ctx, a, args, readMeshGateways)
	maps.DeleteFunc(gateways, func(_ string, entries []HealthEntry) bool { return len(entries) == 0 })
	return FederationGatewaysReply{gateways, meta}, err
}

func readMeshGateways(ctx context.Context, a *Adapter, r *QueryRequest) ([]HealthEntry, QueryMeta, error) {
	dump, meta, err := query(ctx, a, r, summary.ServiceDumpQuery, summary.DumpRequest{Kind: catalog.MeshGatewayKind, UseKind: true, NoGateways: true})
	return ConvertRows(dump.Entries, ToHealthEntry), meta, err
}

// readAllDatacenters runs a possibly blocking read in the requested datacenter, then a stale read in each of the others.
// It omits another datacenter that is unreachable or rejects the token.
func readAllDatacenters[T any](ctx context.Context, a *Adapter, r *QueryRequest,
	read func(context.Context, *Adapter, *QueryRequest) (T, QueryMeta, error)) (map[string]T, QueryMeta, error) {
	first, meta, err := read(ctx, a, r)
	if err != nil {
		return nil, meta, err
	}
	names, err := coordinate.NamesMethod.Call(ctx, a.Caller, r.header(), &struct{}{})
	if err != nil {
		return nil, meta, err
	}
	ctx, cancel := context.WithTimeout(ctx, federationTimeout)
	defer cancel()
	requested := cmp.Or(r.Datacenter, a.Datacenter)
	results := map[string]T{requested: first}
	var mu sync.Mutex // guards results and meta
	var reads sync.WaitGroup
	for _, name := range names {
		if name == requested {
			continue
		}
		reads.Go(func() {
			result, remote, err := read(ctx, a, &QueryRequest{Request: Request{Datacenter: name, Token: r.Token}, AllowStale: true})
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			results[name] = result
			meta.ResultsFilteredByACLs = meta.ResultsFilteredByACLs || remote.ResultsFilteredByACLs
		})
	}
	reads.Wait()
	return results, meta, nil
}
