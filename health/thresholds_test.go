package health

import (
	"strings"
	"testing"
)

// Results and statuses are abbreviated p, w and c. A dot means that nothing is reported.
func TestStatusHandler(t *testing.T) {
	tests := []struct {
		name          string
		thresholds    Thresholds
		results, want string
	}{
		{"no thresholds", Thresholds{}, "pwcpcw", "pwcpcw"},
		{"1 equals no threshold", Thresholds{1, 1, 1}, "pwcpcw", "pwcpcw"},
		{"successes", Thresholds{SuccessBeforePassing: 3}, "cpppp", "c..pp"},
		{"a failure resets the success count", Thresholds{SuccessBeforePassing: 3}, "ppcppp", "..c..p"},
		{"a warning counts as a success", Thresholds{SuccessBeforePassing: 3}, "cpwww", "c..ww"},
		{"failures", Thresholds{FailuresBeforeCritical: 3}, "pcccc", "p..cc"},
		{"a success resets the failure count", Thresholds{FailuresBeforeCritical: 3}, "pccpccc", "p..p..c"},
		{"a warning resets the failure count", Thresholds{FailuresBeforeCritical: 2}, "pcwcc", "p.w.c"},
		{"no warning before critical unless configured", Thresholds{FailuresBeforeCritical: 2}, "pccc", "p.cc"},
		{"warning before critical", Thresholds{FailuresBeforeWarning: 2, FailuresBeforeCritical: 4}, "pccccc", "p.wwcc"},
		{"a new check stays critical and reports each failure", Thresholds{FailuresBeforeWarning: 1, FailuresBeforeCritical: 10}, "ccpc", "ccpw"},
		{"a new check reports its first failure", Thresholds{FailuresBeforeCritical: 30}, "cc", "cc"},
		{"a failure during recovery does not lift the check", Thresholds{2, 1, 2}, "ppccpc", ".pwc.c"},
		{"all", Thresholds{2, 1, 3}, "ppcccpp", ".pwwc.p"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			h := StatusHandler{Thresholds: tt.thresholds}
			current := "critical"
			var got strings.Builder
			for _, r := range tt.results {
				status, ok := h.Next(current, map[rune]string{'p': "passing", 'w': "warning", 'c': "critical"}[r])
				if ok {
					current = status
				} else {
					status = "."
				}
				got.WriteString(status[:1])
			}
			if got.String() != tt.want {
				t.Errorf("results %s give %s, want %s", tt.results, &got, tt.want)
			}
		})
	}
}
