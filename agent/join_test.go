package agent

import (
	"math/rand/v2"
	"testing"
)

func TestClientJoinRateIsIndependentOfPoolSize(t *testing.T) {
	const rounds = 100
	rng := rand.New(rand.NewPCG(1, 1))
	for _, members := range []int{1, 3, 100, 20_000} {
		joins := 0
		for range rounds * members {
			if isClientsTurn(members, rng.Float64()) {
				joins++
			}
		}
		if want := rounds * min(members, clientJoinRate); joins < want*3/4 || joins > want*5/4 {
			t.Errorf("%d clients join %d times in %d rounds, want about %d", members, joins, rounds, want)
		}
	}
}
