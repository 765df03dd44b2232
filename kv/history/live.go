package history

import (
	"lictor/kv"
	"lictor/kv/revision"
)

// The values of PlanRequest.Live, which says what to do with the keys of a live process. The empty value comes from clients that
// know neither Skipped nor Denied. It lists those keys as unreachable.
const (
	LiveSkip    = "skip"
	LiveInclude = "include"
)

// The reasons why a key belongs to a live process.
const (
	ReasonLocked    = "locked"
	ReasonWasLocked = "was-locked"
	ReasonTTL       = "ttl"
	ReasonSemaphore = "semaphore"
)

// semaphoreFlags marks the keys of a semaphore in Consul's clients. No session holds the key that lists the holders.
const semaphoreFlags = 0xe0f69a2baa414de0

// LiveReason returns why a key belongs to a live process, or "". now is its entry and was its state at the target. Each is nil if
// the key does not exist.
func LiveReason(now *kv.Entry, was *revision.Revision) string {
	if now == nil {
		now = &kv.Entry{}
	}
	if was == nil {
		was = &revision.Revision{}
	}
	switch {
	case now.Session != "":
		return ReasonLocked
	case now.TTL != "" || was.TTL != "":
		return ReasonTTL
	case now.LockIndex > 0 || was.Locked:
		return ReasonWasLocked
	case now.Flags == semaphoreFlags || was.Flags == semaphoreFlags:
		return ReasonSemaphore
	}
	return ""
}

// ttlOf returns the TTL of an entry, which may be nil.
func ttlOf(e *kv.Entry) string {
	if e == nil {
		return ""
	}
	return e.TTL
}
