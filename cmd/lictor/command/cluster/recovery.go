package cluster

import (
	"cmp"
	"context"
	"flag"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
)

// NewRecoveryToken implements "lictor cluster recovery-token".
func NewRecoveryToken(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	dir := fs.String("config-dir", defaultConfigDir, "The agent's configuration `directory`.")
	dataDir := fs.String("data-dir", defaultDataDir, "The agent's data `directory`, if its configuration files set none.")
	return func(_ context.Context, args []string) error {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		loaded, err := config.Load(config.Options{Paths: []string{*dir}, DataDir: *dataDir})
		if err != nil {
			return hostError("reading the configuration", err)
		}
		state, err := agent.OpenEnrollment(loaded.Config, nil)
		if err != nil {
			return hostError("reading the agent recovery token", err)
		}
		if !state.Enrolled() {
			return cli.Failf("This host is not enrolled: %s has no credentials", loaded.Config.DataDir())
		}
		c.Printf("%s\n", cmp.Or(loaded.Config.ACL.Tokens.AgentRecovery, state.RecoveryToken()))
		return nil
	}
}
