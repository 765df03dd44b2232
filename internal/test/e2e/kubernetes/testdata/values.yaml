# The only setting in which the tests' releases differ from the chart's defaults. It shortens each rollout.
server:
  extraConfig:
    autopilot: {server_stabilization_time: 2s}
