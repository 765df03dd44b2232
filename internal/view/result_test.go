package view_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog/preparedquery"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// listOnly may list prefixes, but read no key.
type listOnly struct{ acl.Authorizer }

func (listOnly) Allow(_ acl.Resource, _ string, access acl.Access) bool { return access != acl.Read }
func (listOnly) ID() string                                             { return "list only" }

func TestCachedListLearnsOfAHiddenRow(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.views.Resolve = func(context.Context, string) (acl.Authorizer, error) { return listOnly{acl.AllowAll()}, nil }
		for _, want := range []bool{false, true} {
			if got := must(view.Read(t.Context(), s.agent, kv.ListQuery, &cached, kv.List{Prefix: "b"})).Result.Filtered(); got != want {
				t.Errorf("filtered is %t", got)
			}
			s.put(t, "b", "1")
			synctest.Wait()
		}
	})
}

func TestCachedResultLearnsOfAFieldThatJSONOmits(t *testing.T) {
	type result = *preparedquery.Response
	query := rpc.Query[kv.Get, result]{Name: "Test.Omitted"}
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		view.Handle(s.views, query, func(tx *state.Tx, _ acl.Authorizer, q *kv.Get) (result, uint64, error) {
			return &preparedquery.Response{FailsOver: kv.Entries.Get(tx, q.Key) != nil}, tx.Changed(kv.Entries.Name()), nil
		})
		view.Handle(s.agent, query, nil)
		for _, want := range []bool{false, true} {
			if got := must(view.Read(t.Context(), s.agent, query, &cached, kv.Get{Key: "b"})).Value(); got.FailsOver != want {
				t.Errorf("got %+v", got)
			}
			s.put(t, "b", "1")
			synctest.Wait()
		}
	})
}

func TestHit(t *testing.T) {
	withCluster(t, view.Config{IdleTimeout: time.Minute}, func(t *testing.T, s *cluster) {
		check := func(step string, opts view.Options, onServer, onClient bool) {
			t.Helper()
			server := must(view.Read(t.Context(), s.second, kv.GetQuery, &opts, kv.Get{Key: "a"}))
			if client := must(s.agentRead(t.Context(), "a", opts)); server.Hit != onServer || client.Hit != onClient {
				t.Errorf("%s: hit is %t on a server and %t on a client agent", step, server.Hit, client.Hit)
			}
			synctest.Wait()
		}
		check("plain read", view.Options{}, false, false)
		check("first cached read", cached, false, false)
		check("second cached read", cached, true, true)
		check("plain read again", view.Options{}, false, false)
		s.put(t, "a", "2")
		check("after a write", cached, false, true)
		time.Sleep(5 * time.Minute)
		check("after the subscription has ended", cached, true, false)
		s.link.disconnect()
		check("during an outage", cached, true, true)
	})
}
