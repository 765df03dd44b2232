package proccluster

// NewDevAgent is NewAgent for a development server, which keeps its state in memory and logs only warnings and errors.
func NewDevAgent(t TB, hcl string) *Agent {
	t.Helper()
	a := NewAgent(t, "dev", map[string]any{"log_level": "warn"})
	delete(a.Settings, "data_dir")
	a.Flags, a.HCL = []string{"-dev"}, hcl
	return a
}

// StartWithCA starts the agent and waits until it gets a leaf certificate from the service mesh CA.
func (a *Agent) StartWithCA() error {
	if err := a.Start(); err != nil {
		return err
	}
	return a.Await(Timeout, func() error { return a.Call("GET", "/v1/agent/connect/ca/leaf/probe", nil, nil) })
}
