package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"lictor/agent/config"
	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/raftstore/autopilot"
)

// Together, these timeouts leave the new agent time to start within the three retries of "lictor lock".
const (
	// restartDrainTimeout is the time for HTTP requests in flight. Blocking queries and streams are then disconnected.
	restartDrainTimeout = 250 * time.Millisecond
	// restartStopTimeout limits the wait for the other components. Stored data survives an interruption, as it does a crash.
	restartStopTimeout = 1500 * time.Millisecond
)

// restartCheckTimeout limits Config.CheckRestart. It leaves the installed binary the time that package reexec gives it.
const restartCheckTimeout = 40 * time.Second

// restartRepeatTime is the time after a refused turn within which a request counts as the repetition of a waiting command.
const restartRepeatTime = time.Second

var (
	errRestarting = errors.New("the agent is restarting")
	errLeaving    = errors.New("the agent is leaving the cluster")
)

// restartState tracks a restart in place. The program that runs the agent replaces the process.
type restartState struct {
	loaded    *config.Loaded            // at startup; the new agent has the same sources
	checking  sync.Mutex                // held while a request is validated
	validator abandon.Runner            // runs one Config.CheckRestart at a time
	refused   atomic.Pointer[time.Time] // when a request was last refused its turn
	accepted  chan struct{}             // closed when a request has passed
	closeHTTP func()                    // set by startHTTP
}

func (r *restartState) isAccepted() bool { return retry.Closed(r.accepted) }

func (r *restartState) isRepeated() bool {
	refused := r.refused.Load()
	return refused != nil && time.Since(*refused) < restartRepeatTime
}

// Restarting is closed when the agent has accepted a restart. The caller must call StopForRestart and replace the process.
func (a *Agent) Restarting() <-chan struct{} { return a.restart.accepted }

// Restart implements httpapi.Process.
func (p process) Restart(ctx context.Context, force bool) error {
	err := p.acceptRestart(ctx, force)
	if err == nil {
		return nil
	}
	p.Log.Warn("restart refused", "error", err)
	refusal := rpc.Errorf(rpc.Conflict, "restart refused: %s", err)
	if kind, servers := reason.Get(err); kind == reason.QuorumAtRisk {
		p.restart.refused.Store(new(time.Now()))
		return reason.WithSubject(refusal, kind, servers)
	}
	return refusal
}

func (p process) acceptRestart(ctx context.Context, force bool) error {
	// The validation starts the installed binary several times, so a waiting command repeats it only when its turn is near.
	if !force && p.restart.isRepeated() {
		release, err := p.awaitTurn(ctx, autopilot.Restart)
		if err != nil {
			return err
		}
		release()
	}
	if err := p.validateRestart(ctx); err != nil {
		return err
	}
	if !force { // last, so that the other voters' responses are recent, and a slow validation delays none of them
		if _, err := p.awaitTurn(ctx, autopilot.Restart); err != nil {
			return err
		}
	}
	p.markStopping()
	p.leaving.Do(func() { // a leave and a restart exclude each other
		p.leaveErr = errRestarting
		close(p.restart.accepted)
	})
	if !p.restart.isAccepted() {
		return errLeaving
	}
	return nil
}

// validateRestart returns an error if the process cannot be replaced, or if the new agent would fail to start.
func (p process) validateRestart(ctx context.Context) error {
	switch {
	case p.Cfg.Node.DevMode:
		return errors.New("an agent started with -dev would lose all its data")
	case p.CheckRestart == nil:
		return errors.New("this agent is embedded in another program")
	case p.pools.leaving.Load():
		return errLeaving
	case p.restart.isAccepted() || !p.restart.checking.TryLock():
		return errors.New("another restart is in progress")
	}
	defer p.restart.checking.Unlock()
	if err := p.tryOpenFiles(); err != nil { // first, because starting the installed binary would hang too
		return err
	}
	handoff := p.handoff()
	if err := p.restart.validator.Run(p.ctx, p.sourcesStep("validate"), func() error { return p.CheckRestart(ctx, p.restart.loaded, handoff) }); err != nil {
		return err
	}
	return p.checkStartup()
}

// checkStartup looks for causes of a failed start that "lictor validate" does not report.
func (p process) checkStartup() error {
	if err := p.reload.Lock(p.ctx); err != nil {
		return err
	}
	defer p.reload.Unlock()
	loaded, err := p.loadInTime(p.ctx)
	if abandon.Hung(err) || p.ctx.Err() != nil {
		return cmp.Or(err, p.ctx.Err())
	}
	if err != nil {
		p.Log.Info("only the installed binary can load the configuration; skipping the remaining restart checks", "error", err)
		return nil
	}
	if cause := loaded.Detection.Wait; cause != "" {
		return fmt.Errorf("the agent would wait at startup: %s", cause)
	}
	old, next := p.Cfg, loaded.Config
	if _, err := p.keyRotator().newKeys(p.ctx, next); err != nil && (next.DataDir() == old.DataDir() || abandon.Hung(err)) {
		return err
	}
	if err := p.tryResources(next); err != nil {
		return err
	}
	if old.Checks.Scripts != next.Checks.Scripts || old.Checks.LocalScripts != next.Checks.LocalScripts || old.Network.Ports != next.Network.Ports {
		return nil // the definitions may need the new settings
	}
	return p.local.ValidateReload(definitionsOf(next))
}

// StopForRestart stops the agent without leaving, and returns the Config.Handoff of its successor. HTTP and DNS close first, so
// that clients get no errors from stopped components. Some components may still be stopping when it returns.
func (a *Agent) StopForRestart() (*Handoff, error) {
	a.readiness.notifyReload("RELOADING=1") // after STOPPING=1, systemd would kill the new agent
	a.Log.Info("restarting agent")
	a.logs.Flush() // while the agent still serves, so that a blocked output does not lengthen the outage
	hadLeader := a.server != nil && a.server.Raft.Status().KnownLeader
	a.transferWork()
	a.restart.closeHTTP()
	a.dns.Stop()
	handoff := a.handoff()
	handoff.HadLeader = hadLeader
	stopped := make(chan error, 1)
	go func() { // ends with the process at the latest
		a.pools.lan.SaveRejoinList()
		stopped <- a.stopComponents()
	}()
	select {
	case err := <-stopped:
		return handoff, err
	case <-time.After(restartStopTimeout):
		return handoff, fmt.Errorf("shutdown did not finish within %s", restartStopTimeout)
	}
}
