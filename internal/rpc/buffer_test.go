package rpc_test

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"lictor/internal/rpc"
)

func TestBufferHasRoomButNotTwiceAsMuch(t *testing.T) {
	for _, size := range []int{0, 1, 512, 513, 4096, 64 << 10} {
		b := rpc.NewBuffer(size)
		if space := b.Space(); len(space) != 0 || cap(space) < size || cap(space) > max(512, 2*size-1) {
			t.Errorf("%d bytes: length %d, capacity %d", size, len(space), cap(space))
		}
		b.Release()
	}
	if b := rpc.NewBuffer(64<<10 + 1); b != nil {
		t.Error("a large buffer is pooled")
	}
}

func TestBuffersAreNotReusedDuringTheirCall(t *testing.T) {
	handler := fakeHandler{call: func(_ context.Context, r *rpc.Request) ([]byte, error) {
		time.Sleep(time.Duration(r.Args[0]) * time.Millisecond) // other calls start and end meanwhile
		if r.Args[0]%2 == 0 {
			return r.Args, nil
		}
		r.Reply = rpc.NewBuffer(len(r.Args))
		return append(r.Reply.Space(), r.Args...), nil
	}}
	withPair(t, handler, setup{}, func(p *pair) {
		var callers sync.WaitGroup
		for caller := range 16 {
			callers.Go(func() {
				for _, size := range []int{1, 600, 2000, 2000, 65_000, 64 << 10, 64 << 10, 200_000} {
					args := bytes.Repeat([]byte{byte(caller)}, size)
					if reply, err := p.call(p.Context(), "Echo", args); err != nil || !bytes.Equal(reply, args) {
						p.Errorf("caller %d, %d bytes: another reply, or %v", caller, size, err)
					}
				}
			})
		}
		callers.Wait()
	})
}
