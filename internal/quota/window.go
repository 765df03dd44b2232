package quota

// windowSlots is the number of complete periods that a window retains.
const windowSlots = 5

// A window counts events in the current period and the windowSlots periods before it. Callers number the periods.
type window struct {
	period int64
	counts [windowSlots + 1]int64 // newest first
}

func (w *window) advance(period int64) {
	if n := min(period-w.period, int64(len(w.counts))); n > 0 {
		copy(w.counts[n:], w.counts[:])
		clear(w.counts[:n])
		w.period = period
	}
}

func (w *window) add(period, n int64) {
	w.advance(period)
	w.counts[0] += n
}

// sums returns the count of the current period and that of the complete ones.
func (w *window) sums(period int64) (current, complete int64) {
	w.advance(period)
	for _, n := range w.counts[1:] {
		complete += n
	}
	return w.counts[0], complete
}
