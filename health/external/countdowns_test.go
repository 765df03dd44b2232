package external

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/state"
)

// A slowLog takes a second to commit, and counts the check results.
type slowLog struct {
	state.Log
	registerErr error
	updates     atomic.Int32
}

func (l *slowLog) Apply(_ context.Context, cmd state.Command) (any, error) {
	time.Sleep(time.Second)
	if _, ok := cmd.(*catalog.UpdateChecks); ok {
		l.updates.Add(1)
		return nil, nil
	}
	return nil, l.registerErr
}

func TestDeregistrationWaitsForARegistrationInFlight(t *testing.T) {
	register := &catalog.Register{Node: "Ext", Checks: []*catalog.Check{{CheckID: "db",
		Definition: catalog.CheckTarget{TCP: "192.0.2.7:80", DeregisterCriticalServiceAfter: catalog.Duration(time.Minute)}}}}
	for registerErr, want := range map[error]int32{nil: 0, errors.New("conflict"): 1} {
		synctest.Test(t, func(t *testing.T) {
			log, c := &slowLog{registerErr: registerErr}, newCountdowns(0)
			go registrationLog{log, c}.Apply(t.Context(), register)
			synctest.Wait()
			_, err := c.apply(t.Context(), log, []catalog.CheckResult{{Node: "ext", CheckID: "db", Deregister: true}})
			if got := log.updates.Load(); err != nil || got != want {
				t.Errorf("after a registration with the error %v: %d deregistrations, %v", registerErr, got, err)
			}
		})
	}
}
