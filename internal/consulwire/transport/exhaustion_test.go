package transport

import (
	"math"
	"reflect"
	"sync/atomic"
	"testing"
)

func TestPoolRedialsWhenStreamIDsAreExhausted(t *testing.T) {
	f := newPoolFixture(t)
	write := f.begin(t.Context(), writeRPC)
	nextID := reflect.ValueOf(f.currentSession().mux).Elem().FieldByName("nextStreamID")
	atomic.StoreUint32((*uint32)(nextID.Addr().UnsafePointer()), math.MaxUint32) // as after 2^31 calls

	_, err := f.tryBegin(t.Context(), writeRPC)
	checkConnError(t, err, false)
	f.checkNextCall(2)
	f.finish(write)
}
