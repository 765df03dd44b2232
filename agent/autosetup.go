package agent

import (
	"fmt"

	"lictor/agent/autoconfig"
	"lictor/agent/config"
)

// newAutoClient returns an auto_config and auto_encrypt client for the startup configuration.
func (a *Agent) newAutoClient() *autoconfig.Client {
	c := a.Cfg
	return autoconfig.NewClient(autoconfig.ClientConfig{Auto: c.Auto, NodeName: c.Node.Name, Datacenter: c.Node.Datacenter, Domain: c.DNS.Domain,
		ServerPort: c.Network.Ports.Server, Timeout: c.Limits.RPCClientTimeout, AgentToken: func() string { return a.Tokens.Agent() },
		DataDir: c.DataDir(), Keyring: &a.keyring, Certs: a.transport.certs, Log: a.Log, Dial: a.transport.dialUnauthenticated, DialConsul: a.transport.dialConsul})
}

// autoSource gets a client agent's certificate through auto_encrypt or auto_config.
type autoSource struct {
	fileSource
	client *autoconfig.Client
}

func openAutoSource(a *Agent) (_ credentialSource, err error) {
	if a.Cfg.Auto.Config.Enabled {
		err = a.autoConfigure()
	}
	return autoSource{fileSource{a}, a.newAutoClient()}, err // renewals use the merged configuration
}

func (a autoSource) start() {
	a.tasks.Go(func() { a.client.Run(a.ctx, a.route, a.applyAutoSettings) })
	a.tasks.Go(func() { autoconfig.WatchRoots(a.ctx, a.views, a.Log, a.client.ObserveRoots) })
}

func (a autoSource) reencrypt() error { return a.client.Reencrypt() }

// autoConfigure loads the auto_config settings from disk or from a server, before other components start.
func (a *Agent) autoConfigure() error {
	err := a.transport.certs.Load(certsConfig(a.Cfg))
	if err != nil {
		return err
	}
	if a.autoSettings, err = a.newAutoClient().Load(a.ctx); err != nil {
		return err
	}
	loaded, err := a.load()
	if err != nil {
		return fmt.Errorf("auto_config: apply settings from the servers: %w", err)
	}
	if d := loaded.Detection; d.Err != nil || d.Wait != "" {
		loaded.Config.Network = a.Cfg.Network // keep the address that was chosen without the servers' join targets
	}
	a.setStartupConfig(loaded.Config)
	return nil
}

// load reads the configuration. Settings from auto_config have the lowest precedence.
func (a *Agent) load() (*config.Loaded, error) {
	loaded, err := a.Load()
	if err == nil {
		a.implied.apply(loaded.Config)
	}
	if err != nil || a.autoSettings == "" {
		return loaded, err
	}
	return loaded.WithDefaults(a.autoSettings)
}

// applyAutoSettings reloads the configuration with renewed auto_config settings.
func (a *Agent) applyAutoSettings(settings string) {
	a.reload.Lock()
	a.autoSettings = settings
	a.reload.Unlock()
	a.ReloadNow()
}
