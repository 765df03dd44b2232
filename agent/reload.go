package agent

import (
	"context"
	"errors"
	"fmt"

	"lictor/agent/config"
	"lictor/internal/foundation/logging"
)

// maxHungReads limits the abandoned reads of the same files. It is above one, because a read may hang for good although its file
// has been replaced or its mount detached.
const maxHungReads = 8

// Reload rereads the configuration and applies the reloadable settings. An invalid configuration changes nothing.
func (a *Agent) Reload() error { return a.ReloadContext(a.ctx) }

// ReloadContext is Reload with a context, which ends only the wait for files and for another reload.
func (a *Agent) ReloadContext(ctx context.Context) error {
	_, err := a.reloadConfig(ctx)
	return err
}

// reloadConfig is ReloadContext, and also returns the changed keys that only a restart applies.
func (a *Agent) reloadConfig(ctx context.Context) (needRestart []string, err error) {
	if err := a.reload.Lock(ctx); err != nil {
		return nil, err
	}
	defer a.reload.Unlock()
	needRestart, err = a.applyReload(ctx)
	if err != nil && ctx.Err() == nil {
		a.Log.Error("failed to reload configuration", "error", err)
	}
	return needRestart, err
}

// applyReload performs a reload. reloadConfig serializes calls and logs errors.
func (a *Agent) applyReload(ctx context.Context) (needRestart []string, err error) {
	a.readiness.notifyReload("RELOADING=1")
	defer a.readiness.notifyReload("READY=1")
	loaded, err := a.loadInTime(ctx)
	if err != nil {
		var problems config.Problems
		if errors.As(err, &problems) {
			return nil, errors.New(problems.Explain()) // includes file, line and allowed values
		}
		return nil, fmt.Errorf("reload the configuration: %w", err)
	}
	a.logWarnings(loaded)
	fresh := loaded.Config
	if fresh.Enrollment.Enabled && !a.Cfg.Enrollment.Enabled { // the new configuration lacks the certificate and tokens in use
		return nil, errors.New("enrollment was enabled: apply it with lictor restart")
	}
	needRestart = config.Diff(a.Cfg, fresh)
	for _, key := range needRestart {
		a.Log.Warn("configuration change requires a restart", "key", key)
	}
	level, err := logging.ParseLevel(fresh.Log.Level)
	if err != nil {
		return nil, fmt.Errorf("log_level: %w", err)
	}
	if err := a.local.ValidateReload(definitionsOf(fresh)); err != nil {
		return nil, fmt.Errorf("reload services and checks: %w", err)
	}
	keys, err := a.keyRotator().newKeys(ctx, fresh)
	if err != nil {
		return nil, err
	}
	certs, err := a.transport.monitor.Read(ctx, certsConfig(fresh))
	if err != nil {
		return nil, fmt.Errorf("certificates: %w", err)
	}
	if err := a.audit.reloadSinks(ctx, fresh); err != nil { // before there are requests to audit
		return nil, err
	}
	before := a.transport.tlsRequirements()
	if err := a.transport.certs.Install(certs); err != nil {
		a.transport.monitor.ReloadFailed(err)
		a.restoreAuditSinks()
		return nil, fmt.Errorf("certificates: %w", err)
	}
	a.enforceTLS(before)
	a.keyring.SetKeys(keys)
	a.transport.monitor.Reloaded()
	a.Tokens.Configure(&fresh.ACL.Tokens) // before the services, which may need the new tokens
	if err := a.local.Reload(definitionsOf(fresh), localSettings(fresh)); err != nil {
		a.restoreAuditSinks()
		return nil, fmt.Errorf("reload services and checks: %w", err)
	}
	a.local.ServersChanged() // retries registrations that the old tokens could not sync
	current := a.Cfg.Reloaded(fresh)
	a.current.Store(current)
	a.nodeConfig.Store(&current.Node)
	a.local.SetNode(a.node())
	a.dns.Reload(dnsSettings(a.audit, fresh))
	a.logs.SetLevel(level)
	a.http.Reload(httpRules(a.audit, fresh))
	a.conns.SetLimit(fresh.Limits.HTTPMaxConns)
	a.grpc.conns.SetLimit(fresh.Limits.GRPCMaxConns)
	a.route.SetLimits(&fresh.Limits)
	if err := a.Metrics.SetFilter(fresh.Telemetry.FilterDefault, fresh.Telemetry.PrefixFilter); err != nil {
		return nil, fmt.Errorf("telemetry.prefix_filter: %w", err)
	}
	a.watches.Replace(fresh.Watches.Definitions())
	if a.server != nil {
		if err := a.server.Reload(fresh); err != nil {
			return nil, err
		}
	}
	a.credentials.renew()
	a.Log.Info("configuration reloaded")
	return needRestart, nil
}

// restoreAuditSinks returns to the audit sinks of the current configuration after a failed reload.
func (a *Agent) restoreAuditSinks() {
	if err := a.audit.reloadSinks(a.ctx, a.current.Load()); err != nil {
		a.Log.Error("failed to restore the previous audit sinks", "error", err)
	}
}
