package heapsize_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"lictor/internal/foundation/sys/heapsize"
	"lictor/internal/test/kit/liveheap"
)

func TestOfIsCloseToTheHeap(t *testing.T) {
	type row struct {
		Name   string
		Tags   []string
		Meta   map[string]string
		Config map[string]any
		Next   *row
		hidden string
	}
	text := func(n int) string { return strings.Repeat("x", n) }
	for name, build := range map[string]func() any{
		"spare capacity": func() any { return make([]byte, 1, 1000) },
		"strings":        func() any { return row{Name: text(100), Tags: []string{text(30), text(50)}, hidden: text(400)} },
		"small map":      func() any { return &row{Next: &row{Meta: map[string]string{text(20): text(20)}}} },
		"large map": func() any {
			r := &row{Config: map[string]any{}}
			for i := range 70 {
				r.Config[fmt.Sprint(text(20), i)] = []any{text(40)}
			}
			return r
		},
	} {
		values := make([]any, 1000)
		before := liveheap.Bytes()
		for i := range values {
			values[i] = build()
		}
		live := int(liveheap.Bytes()-before) / len(values)
		if got := heapsize.Of(values[0]); got < live*4/5 || got > live*5/4 {
			t.Errorf("%s: estimated %d bytes, and the heap has %d", name, got, live)
		}
		runtime.KeepAlive(values)
	}
}
