package fairqueue

import "container/heap"

// A fairOrder is a self-clocked fair queue (Golestani, 1994). An item is due once as much has been served as it asks for. Equal
// items therefore keep their order, a small one overtakes large ones, and none waits for ever.
type fairOrder[T any] struct {
	places   placeHeap[T]
	now      int64 // when the last served item was due
	arrivals uint64
}

// A place is the position of an item in a fairOrder.
type place[T any] struct {
	item    T
	due     int64
	arrival uint64
	index   int // in places
}

func (o *fairOrder[T]) empty() bool { return len(o.places) == 0 }

func (o *fairOrder[T]) first() T { return o.places[0].item }

func (o *fairOrder[T]) add(item T, size int64) *place[T] {
	o.arrivals++
	p := &place[T]{item: item, due: o.now + size, arrival: o.arrivals}
	heap.Push(&o.places, p)
	return p
}

// shrink moves an item forward if it would be due earlier as a new item of this size.
func (o *fairOrder[T]) shrink(p *place[T], size int64) {
	p.due = min(p.due, o.now+size)
	heap.Fix(&o.places, p.index)
}

func (o *fairOrder[T]) remove(p *place[T]) { heap.Remove(&o.places, p.index) }

// serve removes the first item, and advances the clock.
func (o *fairOrder[T]) serve() { o.now = heap.Pop(&o.places).(*place[T]).due }

// A placeHeap implements heap.Interface.
type placeHeap[T any] []*place[T]

func (h *placeHeap[T]) Len() int { return len(*h) }

func (h *placeHeap[T]) Less(i, j int) bool {
	a, b := (*h)[i], (*h)[j]
	return a.due < b.due || (a.due == b.due && a.arrival < b.arrival)
}

func (h *placeHeap[T]) Swap(i, j int) {
	s := *h
	s[i], s[j] = s[j], s[i]
	s[i].index, s[j].index = i, j
}

func (h *placeHeap[T]) Push(item any) {
	p := item.(*place[T])
	p.index = len(*h)
	*h = append(*h, p)
}

func (h *placeHeap[T]) Pop() any {
	last := len(*h) - 1
	p := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return p
}
