package proccluster

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestEveryLimitsThePollRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, output := time.Now(), ""
		Eventually(t, "the third try", Every(time.Second, Contains(func() string { output += "x"; return output }, "xxx")))
		if took := time.Since(start); took != 2*time.Second {
			t.Errorf("three tries took %s, want 2s", took)
		}
	})
}
