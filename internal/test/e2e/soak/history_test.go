package soak

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// A write records one successful transaction of a lock holder.
type write struct {
	Lock        string        `json:"lock"`
	Session     string        `json:"session"`
	Index       uint64        `json:"index"`           // Raft index at which the register was written
	CreateIndex uint64        `json:"create"`          // of the lock key
	LockIndex   uint64        `json:"locks"`           // of the lock key
	Limit       int           `json:"limit,omitempty"` // semaphore limit; 0 for a mutex
	Holders     []string      `json:"holders,omitempty"`
	Call        time.Duration `json:"call"` // Call and Return are offsets from the start of the run
	Return      time.Duration `json:"return"`
}

// fencingToken returns the pair that orders the holders of a lock.
func (w write) fencingToken() [2]uint64 { return [2]uint64{w.CreateIndex, w.LockIndex} }

// checkHistory returns the safety violations in a history of successful writes.
func checkHistory(history []write) (violations []string) {
	byLock := map[string][]write{}
	for _, w := range history {
		byLock[w.Lock] = append(byLock[w.Lock], w)
	}
	for lock, writes := range byLock {
		slices.SortFunc(writes, func(a, b write) int { return cmp.Compare(a.Index, b.Index) })
		violations = append(violations, checkRealTimeOrder(lock, writes)...)
		if writes[0].Limit > 0 {
			violations = append(violations, checkSemaphoreLimit(lock, writes)...)
		} else {
			violations = append(violations, checkFencing(lock, writes)...)
		}
	}
	return violations
}

// checkFencing checks that each fencing token belongs to one session and that tokens never decrease. The writes must be in index
// order.
func checkFencing(lock string, writes []write) (violations []string) {
	holder := map[[2]uint64]string{}
	for i, w := range writes {
		if s, ok := holder[w.fencingToken()]; ok && s != w.Session {
			violations = append(violations, fmt.Sprintf("%s: fencing token %v belongs to %s and to %s", lock, w.fencingToken(), s, w.Session))
		}
		holder[w.fencingToken()] = w.Session
		if i == 0 {
			continue
		}
		if prev := writes[i-1]; slices.Compare(slice(w.fencingToken()), slice(prev.fencingToken())) < 0 {
			violations = append(violations, fmt.Sprintf("%s: %s wrote at index %d with fence %v after %s at %d with %v",
				lock, w.Session, w.Index, w.fencingToken(), prev.Session, prev.Index, prev.fencingToken()))
		}
	}
	return violations
}

func slice(f [2]uint64) []uint64 { return f[:] }

// checkSemaphoreLimit checks that a semaphore never has more holders than its limit.
func checkSemaphoreLimit(lock string, writes []write) (violations []string) {
	for _, w := range writes {
		if len(w.Holders) > w.Limit {
			violations = append(violations, fmt.Sprintf("%s: %d holders at index %d: %v", lock, len(w.Holders), w.Index, w.Holders))
		}
	}
	return violations
}

// checkRealTimeOrder checks that a write that started after another had returned has a higher index. The writes must be in index
// order.
func checkRealTimeOrder(lock string, writes []write) (violations []string) {
	var latest write // the write with the latest start time so far
	for i, w := range writes {
		if i > 0 && w.Index == writes[i-1].Index {
			violations = append(violations, fmt.Sprintf("%s: two writes at index %d", lock, w.Index))
		}
		if i > 0 && latest.Call > w.Return {
			violations = append(violations, fmt.Sprintf("%s: the write at index %d returned at %s, but the write at index %d only began at %s",
				lock, w.Index, w.Return, latest.Index, latest.Call))
		}
		if w.Call > latest.Call {
			latest = w
		}
	}
	return violations
}
