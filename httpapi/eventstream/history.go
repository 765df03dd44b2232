package eventstream

import (
	"container/list"
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"lictor/internal/view/rowset"
)

const (
	retention       = 5 * time.Minute
	maxHistoryBytes = 64 << 20
	maxCheckpoints  = 16384
	maxPositionSize = 16 << 20 // a larger position would evict those of most other streams
	trailLength     = 32       // covers the batches that were written but not read when a connection broke
)

// A History retains recent positions of an agent's streams for resumption. The zero value is ready for concurrent use.
type History struct {
	mu    sync.Mutex // guards what follows, and all checkpoints
	byKey map[checkpointKey]*checkpoint
	order list.List // of *checkpoint, least recently used first
	usage rowset.Usage
}

type checkpointKey struct {
	token [sha256.Size]byte
	id    string
}

// A checkpoint is a retained position. Streams with the same token and selectors share it.
type checkpoint struct {
	key      checkpointKey
	position position
	trails   int           // that contain it, including those of ended streams
	element  *list.Element // nil once evicted
	expiry   *time.Timer
}

// retain adds or renews a checkpoint. The caller holds h.mu.
func (h *History) retain(key checkpointKey, p position) *checkpoint {
	if c := h.byKey[key]; c != nil {
		h.order.MoveToBack(c.element)
		c.expiry.Reset(retention)
		return c
	}
	if h.byKey == nil {
		h.byKey = map[checkpointKey]*checkpoint{}
	}
	c := &checkpoint{key: key, position: p}
	h.byKey[key], c.element = c, h.order.PushBack(c)
	c.expiry = time.AfterFunc(retention, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.evict(c)
	})
	for _, v := range p.versions {
		h.usage.Add(v.Rows)
	}
	for h.usage.Bytes() > maxHistoryBytes || h.order.Len() > maxCheckpoints {
		h.evict(h.order.Front().Value.(*checkpoint))
	}
	return c
}

// evict frees a checkpoint's rows. The caller holds h.mu.
func (h *History) evict(c *checkpoint) {
	if c.element == nil {
		return
	}
	for _, v := range c.position.versions {
		h.usage.Remove(v.Rows)
	}
	c.expiry.Stop()
	h.order.Remove(c.element)
	delete(h.byKey, c.key)
	c.element, c.position = nil, position{}
}

// A trail is the latest checkpoints of one stream. Its fixed length stops a busy stream from filling the history.
type trail struct {
	history *History
	token   [sha256.Size]byte
	recent  []*checkpoint // oldest first
}

func newTrail(h *History, token string) trail {
	return trail{history: h, token: sha256.Sum256([]byte(token))}
}

// find returns a position that any stream with the same token recorded.
func (t *trail) find(id string) (position, bool) {
	t.history.mu.Lock()
	defer t.history.mu.Unlock()
	if c := t.history.byKey[checkpointKey{t.token, id}]; c != nil {
		return c.position, true
	}
	return position{}, false
}

// record retains p, or restarts its retention period.
func (t *trail) record(p position) {
	if p.size() > maxPositionSize {
		return
	}
	t.history.mu.Lock()
	defer t.history.mu.Unlock()
	c := t.history.retain(checkpointKey{t.token, p.id}, p)
	if n := len(t.recent); n > 0 && t.recent[n-1] == c {
		return
	}
	c.trails++
	if t.recent = append(t.recent, c); len(t.recent) > trailLength {
		oldest := t.recent[0]
		t.recent = slices.Delete(t.recent, 0, 1)
		if oldest.trails--; oldest.trails == 0 {
			t.history.evict(oldest)
		}
	}
}
