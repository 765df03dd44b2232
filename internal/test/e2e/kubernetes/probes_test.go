//go:build e2e && linux

package kubernetes

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
)

// Like the kubelet, the probes do not verify certificates.
var probeClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

// runProbes reports changes of readiness until ctx ends. It returns an error if the startup or liveness probe fails too often.
func (p *process) runProbes(ctx context.Context, setState func(containerState)) (failure error) {
	setState(runningUnready)
	p.watch(ctx, p.StartupProbe, func(err error) bool {
		failure = err
		return false
	})
	if failure != nil || ctx.Err() != nil {
		return failure
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var liveness sync.WaitGroup
	liveness.Go(func() {
		p.watch(ctx, p.LivenessProbe, func(err error) bool {
			failure = err
			if err != nil {
				cancel()
			}
			return err == nil
		})
	})
	last := runningUnready
	p.watch(ctx, p.ReadinessProbe, func(err error) bool {
		state := runningReady
		if err != nil {
			state = runningUnready
		}
		if state != last {
			last = state
			p.worker.logf("readiness changed, with error %v", err)
			setState(state)
		}
		return true
	})
	liveness.Wait()
	return failure
}

// watch passes each success, and each failure from the threshold on, to report, until that returns false. A missing probe succeeds once.
func (p *process) watch(ctx context.Context, probe *probe, report func(error) bool) {
	if probe == nil {
		report(nil)
		return
	}
	sleep(ctx, seconds(probe.InitialDelaySeconds))
	for failures := 0; ctx.Err() == nil; sleep(ctx, seconds(probe.PeriodSeconds)) {
		attempt, cancel := context.WithTimeout(ctx, seconds(probe.TimeoutSeconds))
		err := p.perform(attempt, probe.action)
		cancel()
		failures++
		if err == nil {
			failures = 0
		}
		decided := err == nil || failures >= probe.FailureThreshold
		if ctx.Err() == nil && decided && !report(err) {
			return
		}
	}
}

// perform runs the action of a probe or a hook.
func (p *process) perform(ctx context.Context, a action) error {
	ip := p.worker.sandbox.ip
	switch {
	case a.Exec != nil:
		cmd, err := p.start(a.Exec.Command, p.worker.output)
		if err != nil {
			return err
		}
		defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })()
		return cmd.Wait()
	case a.HTTPGet != nil:
		return probeHTTP(ctx, fmt.Sprintf("%s://%s:%s%s", strings.ToLower(a.HTTPGet.Scheme), ip, p.port(a.HTTPGet.Port), a.HTTPGet.Path))
	case a.TCPSocket != nil:
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", ip+":"+p.port(a.TCPSocket.Port))
		if err != nil {
			return err
		}
		return conn.Close()
	case a.Sleep != nil:
		sleep(ctx, seconds(a.Sleep.Seconds))
		return nil
	}
	return errors.New("the stand-in does not support this kind of probe or hook")
}

func probeHTTP(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := probeClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= 400 {
		body, _ := io.ReadAll(response.Body)
		return &statusError{response.StatusCode, string(body)}
	}
	return nil
}
