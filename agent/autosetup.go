package agent

import (
	"fmt"

	"lictor/agent/autoconfig"
	"lictor/agent/config"
)

// autoConfigure loads the auto_config settings from disk or from a server, before other components start.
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

// load reads the configuration. Settings from auto_config have the lowest precedence.
func (a *Agent) load() (*config.Loaded, error) {
	loaded, err := a.Load()
	if err != nil || a.given == "" {
		return loaded, err
	}
	return loaded.Under(a.given)
}

// startCerts starts certificate renewal on client agents, and makes servers trust the agent certificates that they sign.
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
