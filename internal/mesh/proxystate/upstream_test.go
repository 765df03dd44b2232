package proxystate

import (
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
	"lictor/internal/rpc"
)

// failoverResponses is an rpc.Caller that returns one response for each call, and then fails.
type failoverResponses []*preparedquery.Response

func (f *failoverResponses) Call(_ context.Context, _ rpc.Header, _ string, _, reply any) error {
	if len(*f) == 0 {
		return io.EOF
	}
	*reply.(**preparedquery.Response), *f = (*f)[0], (*f)[1:]
	return nil
}

// An outage of the failover targets neither delays a proxy's first configuration nor removes its endpoints.
func TestFailoverRetainsInstancesDuringOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outage, found := &preparedquery.Response{Outage: "unreachable"}, &preparedquery.Response{Nodes: []*catalog.Entry{{}}}
		var servers failoverResponses
		run := failoverFeed(&servers, rpc.Header{}, preparedquery.Execute{})
		var published []int
		for _, servers = range []failoverResponses{{outage, found, outage}, {outage, found, {}}} { // the feed restarts after an error
			if err := run(t.Context(), func(v any) { published = append(published, len(v.([]*catalog.Entry))) }); err == nil {
				t.Error("the feed has ended without an error")
			}
		}
		if want := []int{0, 1, 1, 0}; !slices.Equal(published, want) {
			t.Errorf("published %v instances, want %v", published, want)
		}
	})
}
