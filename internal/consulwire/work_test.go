package consulwire

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/test/kit/busycaller"
)

func TestLargeRepliesTakeTheirCallersTurn(t *testing.T) {
	queue := fairqueue.New(1)
	ctx := rpc.WithOrigin(t.Context(), rpc.Origin{Source: "192.0.2.1", Queue: queue})
	args, _ := Encode(Request{Token: "secret"})
	large := slices.Repeat([]string{"row"}, fairqueue.FreeCost)
	checkEncoding := func(rows []string) {
		want, _ := Encode("header", rows)
		got, grant, err := EncodeReply(ctx, args, "header", rows)
		defer grant.Release()
		if (grant != nil) != (len(rows) == len(large)) {
			t.Errorf("%d rows: holds a grant: %v", len(rows), grant != nil)
		}
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d rows: got %d bytes, want %d: %v", len(rows), len(got), len(want), err)
		}
	}
	checkEncoding(large)
	busy := busycaller.New(t, queue, fairqueue.Caller{Token: "secret", Source: "192.0.2.1"})
	checkEncoding(large[:10])
	checkEncoding(large) // the holder of a grant must not wait for a start permit
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		_, err = convertInTurn(ctx, "secret", large, strings.ToUpper)
	}()
	waited := busy.WaitsBefore(done)
	cancel()
	if <-done; !waited || !errors.Is(err, context.Canceled) {
		t.Errorf("conversion: waited %v, error %v", waited, err)
	}
}
