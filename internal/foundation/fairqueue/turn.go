package fairqueue

import "context"

// Turn waits for a seat for one short step that cannot count its progress, such as a signature. The caller must call end before it
// waits for anything. A turn needs no start permit and cannot be canceled, so the caller must limit how many wait.
func (q *Queue) Turn(caller Caller) (end func()) {
	w := &Work{queue: q, ctx: context.Background(), caller: caller}
	w.takeSeat()
	return w.leaveSeat
}
