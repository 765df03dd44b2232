package soak

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestCheckHistory(t *testing.T) {
	at := func(index, locks uint64, session string) write {
		return write{Lock: "k", Session: session, Index: index, CreateIndex: 5, LockIndex: locks,
			Call: time.Duration(index), Return: time.Duration(index + 1)}
	}
	late := at(12, 2, "b")
	late.Call, late.Return = 1, 2
	for _, tc := range []struct {
		name    string
		history []write
		want    string
	}{
		{"ownership changes", []write{at(12, 2, "b"), at(10, 1, "a"), at(14, 3, "a")}, ""},
		{"key deleted and recreated", []write{at(10, 7, "a"), {Lock: "k", Session: "b", Index: 12, CreateIndex: 11, LockIndex: 1, Call: 12, Return: 13}}, ""},
		{"two sessions share a token", []write{at(10, 1, "a"), at(12, 1, "b")}, "belongs to a and to b"},
		{"token decreases", []write{at(10, 1, "a"), at(12, 2, "b"), at(14, 1, "a")}, "a wrote at index 14 with fence [5 1]"},
		{"real-time order violated", []write{at(10, 1, "a"), late}, "only began at"},
		{"semaphore", []write{{Lock: "s", Index: 1, Limit: 2, Holders: []string{"a", "b"}}}, ""},
		{"semaphore over limit", []write{{Lock: "s", Index: 1, Limit: 2, Holders: []string{"a", "b", "c"}}}, "3 holders"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := strings.Join(checkHistory(tc.history), "; ")
			if tc.want == "" && got != "" || !strings.Contains(got, tc.want) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func TestGrowth(t *testing.T) {
	for _, tc := range []struct {
		name  string
		value func(minute int) float64
		grows bool
	}{
		{"steady", func(int) float64 { return 60 }, false},
		{"sawtooth", func(m int) float64 { return 60 + 20*float64(m%3) }, false},
		{"outlier", func(m int) float64 { return 60 + 900*float64(m/59) }, false},
		{"leak", func(m int) float64 { return 60 + float64(m) + 10*float64(m%3) }, true},
		{"warm-up", func(m int) float64 { return 60 + min(20, float64(m)) }, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var samples []sample
			for m := range 60 {
				at := time.Duration(m) * time.Minute
				samples = append(samples, sample{Process: "a", At: at, Age: at, Values: map[string]float64{"MB": tc.value(m)}})
			}
			trends, violations := checkGrowth(samples, 20*time.Minute)
			if len(trends) != 1 || (len(violations) > 0) != tc.grows {
				t.Error(fmt.Sprint(trends, violations))
			}
		})
	}
}

// A restarted process that uses more than its predecessor does not count as growth.
func TestGrowthIsPerProcess(t *testing.T) {
	var samples []sample
	for minute := range 30 {
		restarts := minute / 10
		samples = append(samples, sample{Process: "s1", At: time.Duration(minute) * time.Minute, Age: time.Duration(minute%10+1) * time.Minute,
			Values: map[string]float64{"goroutines": 100 + 100*float64(restarts), "MB": 60}})
	}
	if trends, violations := checkGrowth(samples, 0); len(violations) != 0 || len(trends) != 4 { // three goroutine trends, one per process, and one memory trend
		t.Errorf("%q, %q", trends, violations)
	}
	for minute := range 10 {
		samples[minute].Values["goroutines"] = 100 + 10*float64(minute)
	}
	if _, violations := checkGrowth(samples, 20*time.Minute); len(violations) != 0 {
		t.Errorf("violations during warm-up: %q", violations)
	}
	if _, violations := checkGrowth(samples, 0); len(violations) != 1 {
		t.Errorf("want one violation for the leak in the first process, got %q", violations)
	}
}
