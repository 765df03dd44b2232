package gossip

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

func TestHungKeySaveDelaysPacketsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ring, err := memberlist.NewKeyring(nil, make([]byte, 16))
		if err != nil {
			t.Fatal(err)
		}
		p, start := &Pool{keys: &keyStore{ring: ring}}, time.Now()
		p.WatchKeys(t.Context())
		for _, size := range []int{24, 24, 32} {
			if err := ring.AddKey(make([]byte, size)); err != nil {
				t.Fatal(err)
			}
			<-p.keys.watcher.Load().saved()
		}
		if waited := time.Since(start); waited != keySaveTimeout {
			t.Errorf("packets waited for %s, want %s", waited, keySaveTimeout)
		}
	})
}
