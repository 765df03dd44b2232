package view_test

import (
	"context"
	"testing"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// FuzzRequest sends a server arbitrary requests.
func FuzzRequest(f *testing.F) {
	log, err := state.NewLocal(10, append(kv.Tables(), catalog.Tables()...)...)
	if err != nil {
		f.Fatal(err)
	}
	views := view.New(view.Config{Log: log, Datacenter: "dc1", MaxEntries: 100})
	f.Cleanup(views.Stop)
	view.Handle(views, kv.GetQuery, (&kv.Service{}).Get)
	view.HandleList(views, catalog.ServiceHealthQuery, (&catalog.Service{}).ServiceHealth())
	key := must(rpc.Append(nil, &kv.Get{Key: "a"}))
	service := must(rpc.Append(nil, &catalog.ServiceHealth{Service: "a", NodeMeta: catalog.PairsOf(map[string]string{"a": "b"})}))
	for _, q := range []view.Request{
		{Query: kv.GetQuery.Name, Args: key, ReadOptions: state.ReadOptions{Consistency: 77}},
		{Query: kv.GetQuery.Name, Args: key, MaxSize: 4},
		{Query: kv.GetQuery.Name, Args: key, BarrierOnly: true},
		{Query: kv.GetQuery.Name, Args: key, WantsDigest: true, CachedDigests: []view.Digest{{1}}},
		{Query: catalog.ServiceHealthQuery.Name, Args: service},
		{Query: catalog.ServiceHealthQuery.Name, Args: service, Deltas: true, CachedRows: true, CachedVersion: view.Version{Server: 1, Seq: 1}},
		{Query: kv.GetQuery.Name, Args: []byte{0xdf, 0xff, 0xff, 0xff, 0xff}},
	} {
		f.Add(must(rpc.Append(nil, &q)))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var q view.Request
		if rpc.Decode(b, &q) != nil {
			return
		}
		p, err := views.Answer(t.Context(), rpc.Header{}, &q)
		if err != nil {
			return
		}
		if q.BarrierOnly || p.Deferred > 0 {
			if p.Body != nil || p.Delta != nil || (!q.BarrierOnly && p.Deferred <= q.MaxSize) {
				t.Errorf("response to %+v: %+v, want no result", q, p)
			}
			return
		}
		q.CachedVersion = p.Version
		p, err = views.Answer(t.Context(), rpc.Header{}, &q)
		if err != nil {
			t.Fatalf("second request: %v", err)
		}
		hasResult := p.Body != nil || p.Delta != nil
		if p.Unchanged != (p.Version == q.CachedVersion) || p.Unchanged == hasResult {
			t.Errorf("second request: %+v", p)
		}
	})
}

// fixedSource returns the same response to every request.
type fixedSource view.Response

func (s *fixedSource) Fetch(context.Context, *view.Request) (*view.Response, error) {
	return (*view.Response)(s), nil
}

func (s *fixedSource) Subscribe(ctx context.Context, _ *view.Request, deliver func(*view.Response) error) error {
	for range 2 {
		if err := deliver((*view.Response)(s)); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return ctx.Err()
}

// FuzzResponse sends an agent arbitrary responses.
func FuzzResponse(f *testing.F) {
	entries := []*kv.Entry{{Key: "a", Value: []byte("1")}, nil}
	for _, p := range []view.Response{
		{Index: 1, Version: view.Version{Server: 1, Seq: 2}, KnownLeader: true, Body: must(rpc.Append(nil, &entries))},
		{Unchanged: true}, {LastContact: -1, Body: []byte{0xdd, 0xff, 0xff, 0xff, 0xff}},
	} {
		f.Add(must(rpc.Append(nil, &p)))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var s fixedSource
		if rpc.Decode(b, (*view.Response)(&s)) != nil {
			return
		}
		agent := view.New(view.Config{Source: &s, Datacenter: "dc1"})
		defer agent.Stop()
		view.Handle(agent, kv.GetQuery, nil)
		for _, opts := range []view.Options{{}, {Cached: true}, {}, {Cached: true}} {
			a, err := view.Read(t.Context(), agent, kv.GetQuery, &opts, kv.Get{Key: "a"})
			if err == nil && a.Result.Index() == 0 {
				t.Error("the result has no index")
			}
		}
	})
}
