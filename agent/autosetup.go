package agent

import (
	"fmt"

	"lictor/agent/autoconfig"
	"lictor/agent/config"
)

// autoConfigure gets this agent its settings, from its disk or from a server, before anything else is opened.
func (a *Agent) autoConfigure() error {
	if !a.Cfg.Auto.Config.Enabled {
		return nil
	}
	err := a.transport.certs.Load(certsConfig(a.Cfg))
	if err != nil {
		return err
	}
	if a.given, err = a.auto.Load(); err != nil {
		return err
	}
	loaded, err := a.load()
	if err != nil {
		return fmt.Errorf("auto_config: apply settings from the servers: %w", err)
	}
	a.Cfg = loaded.Config
	a.Current.Store(loaded.Config)
	a.described.Store(&loaded.Config.Node)
	return nil
}

// load reads the configuration, with what servers have given below all else.
func (a *Agent) load() (*config.Loaded, error) {
	loaded, err := a.Load()
	if err != nil || a.given == "" {
		return loaded, err
	}
	return loaded.Under(a.given)
}

// startCerts begins to ask for this agent's certificate, if that is where it comes from; servers that sign accept
// what they have signed.
func (a *Agent) startCerts() {
	switch {
	case a.server != nil && a.SignsAgentCerts():
		a.Tasks.Go(func() { autoconfig.WatchRoots(a.Env, a.views, a.transport.certs) })
	case a.AutoCert():
		a.auto.Start(a.route, func(settings string) {
			a.reload.Lock()
			a.given = settings
			a.reload.Unlock()
			a.ReloadNow()
		})
	}
}
