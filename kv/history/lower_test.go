package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/revision"
)

// A model has the revisions of each key, oldest first. It knows neither holds nor large revisions.
type model map[string][]*revision.Revision

func modelOf(tx *state.Tx) model {
	m := model{}
	for r := range revision.Newest(tx, "") {
		m[r.Key] = revision.Of(tx, r.Key)
		slices.Reverse(m[r.Key])
	}
	return m
}

// drop removes the oldest revisions of a key, and the deletions that follow them.
func (m model) drop(key string, count int) {
	m[key] = m[key][count:]
	for len(m[key]) > 0 && m[key][0].Deleted() {
		m[key] = m[key][1:]
	}
	if len(m[key]) == 0 {
		delete(m, key)
	}
}

// replacedAt returns the index that decides when the oldest revision of a key is evicted.
func (m model) replacedAt(key string) []uint64 {
	return []uint64{m[key][min(1, len(m[key])-1)].Index, m[key][0].Index}
}

func (m model) size(keys []string) (bytes int64) {
	for _, key := range keys {
		for _, r := range m[key] {
			bytes += r.Size()
		}
	}
	return bytes
}

// limit enforces the limits of s on the keys under its prefix, except those under another one.
func (m model) limit(s revision.Setting, except string) {
	keys := func() []string {
		return slices.DeleteFunc(slices.Collect(maps.Keys(m)), func(key string) bool {
			return !strings.HasPrefix(key, s.Prefix) || strings.HasPrefix(key, except)
		})
	}
	for _, key := range keys() {
		m.drop(key, max(0, len(m[key])-s.MaxRevisions))
	}
	for m.size(keys()) > s.MaxBytes {
		m.drop(slices.MinFunc(keys(), func(a, b string) int { return slices.Compare(m.replacedAt(a), m.replacedAt(b)) }), 1)
	}
}

// randomHistory returns a replica with settings for "" and a/b/, on which one key has changed each second.
func randomHistory(t *testing.T, seed uint64) *replica {
	rng, r := rand.New(rand.NewPCG(seed, 1)), newReplica(t)
	r.apply(enable("", 30, 1<<20), enable("a/b/", 30, 1<<20))
	for range 300 {
		r.now += int64(time.Second)
		key := fmt.Sprint([]string{"a/", "a/", "a/b/", "c/"}[rng.IntN(4)], rng.IntN(1+rng.IntN(10)))
		if rng.IntN(6) == 0 {
			r.apply(&kv.Delete{Key: key})
		} else {
			r.apply(put(key, strings.Repeat("v", rng.IntN(200))))
		}
	}
	return r
}

func TestLowerLimitsMatchAModel(t *testing.T) {
	stepped := 0
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 2))
		lower := setting([]string{"", "a/"}[rng.IntN(2)], 2+rng.IntN(32), "1h", 1024<<rng.IntN(8))
		for _, batch := range []int{1000, 5} {
			r := randomHistory(t, seed)
			want := modelOf(r.DB().Read())
			want.limit(lower, "a/b/")
			steps := lower.Plan(r.DB().Read(), batch).Steps
			stepped += len(steps)
			for _, step := range append(steps, lower) {
				r.apply(&Enable{Setting: step})
			}
			tx := r.DB().Read()
			if got := modelOf(tx); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d: after %d steps to %+v, the revisions differ from the model", seed, len(steps), lower)
			}
			var used int64
			for _, s := range revision.Settings(tx) {
				used += s.WithUsage(tx).Usage.Bytes
			}
			if size := want.size(slices.Collect(maps.Keys(want))); used != size {
				t.Fatalf("seed %d: the settings use %d bytes, want %d", seed, used, size)
			}
		}
	}
	if stepped < 100 {
		t.Errorf("the seeds took only %d steps", stepped)
	}
}

// countingLog records how many revisions each entry removes. It fails once it has applied maxEntries.
type countingLog struct {
	*replica
	maxEntries int
	removed    []int
}

var errLogFailed = errors.New("leadership lost")

func (l *countingLog) Apply(_ context.Context, c state.Command) (any, error) {
	if len(l.removed) == l.maxEntries {
		return nil, errLogFailed
	}
	before := revision.Count(l.DB().Read(), "")
	result := l.apply(c)
	l.removed = append(l.removed, before-revision.Count(l.DB().Read(), ""))
	return result, nil
}

// largeHistory returns a replica with history for app/, whose keys have the given number of revisions.
func largeHistory(t *testing.T, keys, versions int) *replica {
	r := newReplica(t)
	r.apply(enable("app/", 20, 1<<30))
	for version := range versions {
		var writes []state.Command
		for i := range keys {
			writes = append(writes, put(fmt.Sprint("app/", i), fmt.Sprint(version)))
		}
		r.apply(writes...)
	}
	return r
}

func TestLargeHistoryIsLoweredInSeveralEntries(t *testing.T) {
	const keys, versions = 4000, 6
	for _, c := range []struct {
		request, want revision.Setting
		left          int
	}{
		{setting("app/", 2, "", 0), setting("app/", 2, "1h", 1<<30), 2 * keys},
		{setting("app/", 0, "", 1024), setting("app/", 20, "1h", 1024), 3},
	} {
		r := largeHistory(t, keys, versions)
		log := &countingLog{replica: r, maxEntries: 1}
		s := &Service{Log: log, RequireFeature: func(context.Context, string) error { return nil }}
		first, err := s.Enable(t.Context(), acl.AllowAll(), &c.request)
		if !errors.Is(err, errLogFailed) {
			t.Fatalf("%+v: got %v after the first entry, want the log's error", c.request, err)
		}
		log.maxEntries = 10
		rest, err := s.Enable(t.Context(), acl.AllowAll(), &c.request)
		if err != nil {
			t.Fatalf("%+v, repeated: %v", c.request, err)
		}
		if first != log.removed[0] || first+rest != keys*versions-c.left {
			t.Errorf("%+v: the requests report %d and %d removed revisions, but their entries removed %v", c.request, first, rest, log.removed)
		}
		tx := r.DB().Read()
		if got, left := *revision.SettingAt(tx, "app/"), revision.Count(tx, ""); got != c.want || left != c.left {
			t.Errorf("got %+v with %d revisions, want %+v with %d", got, left, c.want, c.left)
		}
		if slices.Max(log.removed) > lowerBatch {
			t.Errorf("%+v: the entries removed %v revisions, want at most %d each", c.request, log.removed, lowerBatch)
		}
	}
}

func TestDisableDuringALoweringIsNotUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := largeHistory(t, 1000, 14)
		s := &Service{Log: slowLog{r}, RequireFeature: func(context.Context, string) error { return nil }}
		var lowering sync.WaitGroup
		lowering.Go(func() {
			if _, err := s.Enable(t.Context(), acl.AllowAll(), &revision.Setting{Prefix: "app/", MaxRevisions: 2}); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(time.Second / 2) // the first step is in flight
		if _, err := s.Disable(t.Context(), acl.AllowAll(), &Disable{Prefix: "app/"}); err != nil {
			t.Error(err)
		}
		lowering.Wait()
		if left := revision.SettingAt(r.DB().Read(), "app/"); left != nil {
			t.Errorf("history was disabled, but has the setting %+v", *left)
		}
	})
}
