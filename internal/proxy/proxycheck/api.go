package proxycheck

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"lictor/internal/apiclient"
	"lictor/internal/mesh/configentry"
)

// FromAPI returns a Cluster that reads through an agent's HTTP API. It does not wait for a rate limit.
func FromAPI(cl *apiclient.Client) Cluster { return &api{client: cl} }

type api struct {
	client   *apiclient.Client
	filtered bool
}

func request(path string, query url.Values) apiclient.Request {
	return apiclient.Request{Method: http.MethodGet, Path: path, Query: query, NoRetry: true}
}

func (a *api) get(ctx context.Context, path string, query url.Values, out any) error {
	response, err := a.client.Fetch(ctx, request(path, query), out)
	a.filtered = a.filtered || apiclient.Filtered(response, err)
	return err
}

func (a *api) Filtered() bool { return a.filtered }

func (a *api) Sidecars(ctx context.Context, service string) (rows []Sidecar, err error) {
	err = a.get(ctx, "/v1/catalog/connect/"+service, nil, &rows)
	return rows, err
}

func (a *api) Instances(ctx context.Context, proxyService string) (rows []Sidecar, err error) {
	err = a.get(ctx, "/v1/catalog/service/"+proxyService, nil, &rows)
	return rows, err
}

func (a *api) ServiceNames(ctx context.Context, filter string) ([]string, error) {
	var services map[string][]string
	err := a.get(ctx, "/v1/catalog/services", url.Values{"filter": {filter}}, &services)
	return slices.Sorted(maps.Keys(services)), err
}

func (a *api) Agents(ctx context.Context) (members []Agent, err error) {
	err = a.client.Call(ctx, request("/v1/agent/members", url.Values{"releases": {""}}), &members)
	return members, err
}

func (a *api) Entry(ctx context.Context, kind, name string, out any) error {
	if err := a.get(ctx, "/v1/config/"+kind+"/"+name, nil, out); !apiclient.NotFound(err) {
		return err
	}
	return nil
}

func (a *api) Intentions(ctx context.Context, destination string) ([]*configentry.Intention, error) {
	var matches map[string][]*configentry.Intention
	err := a.get(ctx, "/v1/connect/intentions/match", url.Values{"by": {"destination"}, "name": {destination}}, &matches)
	return matches[destination], err
}

func (a *api) Chain(ctx context.Context, service string) (response json.RawMessage, err error) {
	err = a.get(ctx, "/v1/discovery-chain/"+service, nil, &response)
	return response, err
}
