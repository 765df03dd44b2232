package server

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/session"
	"lictor/internal/state"
)

// A lineChannel is a log that hangs until its lines are received.
type lineChannel chan string

func (c lineChannel) Write(line []byte) (int, error) {
	c <- string(line)
	return len(line), nil
}

func TestEndingsWaitForTheCommitAndAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := state.Open(session.Tables()...)
		if err != nil {
			t.Fatal(err)
		}
		var l endingLog
		end := func(index uint64, sessions int) *state.Tx {
			tx := db.Write(index)
			for range sessions {
				tx.Emit(session.Invalidated{Node: "n1", Keys: []string{"k"}, Reason: "test"})
			}
			l.record(tx)
			return tx
		}
		lines := make(lineChannel)
		end(1, 1).Commit() // as a follower
		l.lead(db)
		go l.run(t.Context(), slog.New(slog.NewTextHandler(lines, nil)))

		end(2, 1).Abort()
		tx := end(2, 1) // as after another command's panic
		select {
		case line := <-lines:
			t.Fatalf("logged before the commit: %s", line)
		case <-time.After(time.Minute):
		}
		tx.Commit()
		time.Sleep(time.Minute)
		end(3, maxEndings+7).Commit() // while the log hangs
		start := time.Now()
		for range 1 + maxEndings {
			if line := <-lines; !strings.Contains(line, "node=n1 reason=test locks=1") {
				t.Fatalf("logged %s", line)
			}
		}
		if line := <-lines; !strings.Contains(line, "omitted") || !strings.Contains(line, "count=7") || time.Since(start) != time.Second {
			t.Errorf("logged after %s: %s", time.Since(start), line)
		}
	})
}
