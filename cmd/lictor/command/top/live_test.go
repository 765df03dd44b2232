package top

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/top"
)

func TestFrameFitsTerminal(t *testing.T) {
	var rows []top.Row
	for i := range 30 {
		rows = append(rows, top.Row{Name: fmt.Sprint("name-", i, "\x1b]0;title\a\n", strings.Repeat("é", 200))})
	}
	v := &liveView{sort: "bytes", report: &top.Report{Tokens: rows, Sources: rows[:1], Agents: rows, Operations: rows, KeyPrefixes: rows, Services: rows}}
	for _, row := range rows[1:] {
		v.report.Queued = append(v.report.Queued, top.Backlog{Server: row.Name, Token: row.Name, Description: row.Name, Source: row.Name})
	}
	plain := strings.NewReplacer(cursorHome, "", clearLine, "", reverseVideo, "", plainText, "")
	for _, size := range [][2]int{{1, 1}, {40, 10}, {80, 24}, {200, 300}} {
		frame := plain.Replace(v.frame(size[0], size[1]))
		lines := strings.Split(frame, "\r\n")
		if len(lines) != size[1] || size[1] >= 24 && strings.Count(frame, "name-0") != 6 {
			t.Errorf("size %v:\n%s", size, frame)
		}
		for _, line := range lines {
			if len([]rune(line)) > size[0] || strings.ContainsAny(line, "\x1b\a\n") {
				t.Errorf("size %v: line %q", size, line)
			}
		}
	}
}

func TestFrameKeepsTokenDescriptions(t *testing.T) {
	const id = "6a1253d2-1785-24fd-91c2-f8e78c745511"
	v := &liveView{sort: "bytes", report: &top.Report{Tokens: []top.Row{{Name: id, Description: "payments deployment job"}, {Name: id}}}}
	for width, want := range map[int]string{80: "6a1253d2…  payments deployment job", 120: id + "  payments deployment job"} {
		if frame := v.frame(width, 24); !strings.Contains(frame, want) || !strings.Contains(frame, id+"\r\n") {
			t.Errorf("width %d: want %q and a whole ID in %q", width, want, frame)
		}
	}
}

func TestFrameShowsQueuedWork(t *testing.T) {
	v := &liveView{sort: "bytes", report: &top.Report{}}
	if frame := v.frame(80, 24); strings.Contains(frame, "QUEUED") {
		t.Errorf("nothing is queued: %q", frame)
	}
	v.report.Queued = []top.Backlog{
		{Server: "s1", Token: "6a1253d2-1785", Description: "inventory", Source: "10.0.0.7", Kind: "request", Requests: 148, LongestWaitMs: 2500}}
	const want = "148      2.5s  request  s1      10.0.0.7  6a1253d2…  inventory"
	if frame := v.frame(80, 24); !strings.Contains(frame, want) {
		t.Errorf("want %q in %q", want, frame)
	}
}

// lastFrame is a terminal that shows the last write.
type lastFrame chan string

func (f lastFrame) Write(p []byte) (int, error) {
	select {
	case <-f:
	default:
	}
	f <- string(p)
	return len(p), nil
}

func TestLiveViewSortsSurvivesErrorsAndQuits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		screen, keys, results, done := make(lastFrame, 1), make(chan byte), make(chan error), make(chan error)
		v := &liveView{sort: "requests", interval: time.Second, report: &top.Report{}}
		v.fetch = func(ctx context.Context, sort string) (*top.Report, error) {
			select {
			case err := <-results:
				return &top.Report{Sources: []top.Row{{Name: "by " + sort}}}, err
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		go func() { done <- v.run(t.Context(), screen, keys, func() (int, int) { return 80, 24 }) }()
		expect := func(first, second string) {
			t.Helper()
			synctest.Wait()
			if frame := <-screen; !strings.Contains(frame, first) || !strings.Contains(frame, second) {
				t.Errorf("want %q and %q in %q", first, second, frame)
			}
		}
		keys <- 'w'
		results <- nil
		expect("*WRITES", "by writes")
		results <- errors.New("connection refused")
		expect("Not current: connection refused", "by writes")
		time.Sleep(2 * time.Second) // a refresh now hangs
		keys <- 'q'
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
