package rowset_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/view/rowset"
)

type slowValue struct{ encodings atomic.Int64 }

func (v *slowValue) Msgsize() int { return rowset.LargeSize }

func (v *slowValue) MarshalMsg(b []byte) ([]byte, error) {
	v.encodings.Add(1)
	time.Sleep(10 * time.Millisecond)
	return append(b, 0), nil
}

func TestConcurrentSubscribersShareOneSnapshot(t *testing.T) {
	value := new(slowValue)
	set := rowset.Empty(&rowset.Format{}).Update(rowset.Edit{Rows: []*rowset.Row{{Key: "a", Value: value}}})
	var subscribers sync.WaitGroup
	for range 20 {
		subscribers.Go(func() {
			if _, err := set.Snapshot(nil); err != nil {
				t.Error(err)
			}
		})
	}
	subscribers.Wait()
	if n := value.encodings.Load(); n != 1 {
		t.Errorf("the row was encoded %d times", n)
	}
}

func TestOnlyLargeSetsKeepTheirSnapshot(t *testing.T) {
	for _, set := range []*rowset.Set{filled(10), filled(5000)} {
		before := set.Footprint()
		must(set.Snapshot(nil))
		if kept, large := set.Footprint() > before, set.Size() >= rowset.LargeSize; kept != large {
			t.Errorf("a set of %d bytes keeps its snapshot: %t", set.Size(), kept)
		}
	}
}
