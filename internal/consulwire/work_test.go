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
		if got, err := EncodeReply(ctx, args, "header", rows); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d rows: got %d bytes, want %d: %v", len(rows), len(got), len(want), err)
		}
	}
	checkEncoding(large)
	busy := busycaller.New(t, queue, fairqueue.Caller{Token: "secret", Source: "192.0.2.1"})
	checkEncoding(large[:10])
	for name, step := range map[string]func(context.Context) (any, error){
		"encode":  func(ctx context.Context) (any, error) { return EncodeReply(ctx, args, large) },
		"convert": func(ctx context.Context) (any, error) { return convertInTurn(ctx, "secret", large, strings.ToUpper) },
	} {
		ctx, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		var err error
		go func() {
			defer close(done)
			_, err = step(ctx)
		}()
		waited := busy.WaitsBefore(done)
		cancel()
		if <-done; !waited || !errors.Is(err, context.Canceled) {
			t.Errorf("%s: waited %v, error %v", name, waited, err)
		}
	}
}
