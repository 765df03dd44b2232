package controller

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/retry"
)

// turnTimeout is how long a surplus pod waits for each pod with a higher number, which may be stuck on a failed node.
const turnTimeout = 30 * time.Second

// scale is the scale subresource of a StatefulSet. Status counts terminating pods too.
type scale struct {
	Spec, Status struct{ Replicas int }
}

// isSurplus is false for zero replicas, which suspends the cluster and must keep its peers.
func (s scale) isSurplus(ordinal int) bool { return s.Spec.Replicas > 0 && ordinal >= s.Spec.Replicas }

// isTurnOf orders the departures, because a leader could otherwise transfer its leadership to a server that is already leaving.
func (s scale) isTurnOf(ordinal int, waited time.Duration) bool {
	return waited >= time.Duration(s.Status.Replicas-1-ordinal)*turnTimeout
}

// PreStop is the preStop hook of a server pod. If the pod is beyond the StatefulSet's replicas, it makes the agent leave Raft.
// Kubernetes stops all such pods at once, so they would otherwise remain as dead voters. It needs neither a token nor the controller.
func PreStop(ctx context.Context, args []string, log *slog.Logger) error {
	flags := flag.NewFlagSet("lictor-k8s pre-stop", flag.ContinueOnError)
	name := flags.String("statefulset", "", "The `name` of the servers' StatefulSet.")
	port := flags.Int("port", 8500, "The `port` of the servers' HTTP API.")
	pidFile := flags.String("pid-file", "", "The agent's pid_file, a `path`. The agent must leave on SIGINT.")
	if err := flags.Parse(args); err != nil {
		return err
	}
	ordinal, err := strconv.Atoi(strings.TrimPrefix(os.Getenv("POD_NAME"), *name+"-"))
	if err != nil || *name == "" || *pidFile == "" {
		return errors.New("usage: POD_NAME=NAME-NUMBER lictor-k8s pre-stop -statefulset=NAME -pid-file=PATH")
	}
	api, err := inCluster()
	if err != nil {
		return err
	}
	var size scale
	read := func() error {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		var current scale
		err := api.get(ctx, "statefulsets/"+*name+"/scale", &current)
		if err == nil {
			size = current
		}
		return err
	}
	for attempt := 1; ; attempt++ {
		if err = read(); err == nil {
			break
		}
		if errors.Is(err, errNotFound) {
			return nil
		}
		if attempt == 3 || retry.Sleep(ctx, busyInterval) != nil {
			return err
		}
	}
	// The kubelet ends this wait with the grace period. The server then remains a peer, and can return with its volume.
	for since := time.Now(); size.isSurplus(ordinal); {
		if !majorityVotes(ctx, *name, *port, size.Spec.Replicas) {
			since = time.Now()
		} else if size.isTurnOf(ordinal, time.Since(since)) {
			log.Info("leaving the cluster", "replicas", size.Spec.Replicas)
			return interruptAgent(ctx, *pidFile)
		}
		if err := retry.Sleep(ctx, busyInterval); err != nil {
			return err
		}
		if err := read(); err != nil {
			log.Warn("failed to read the number of replicas again", "error", err)
		}
	}
	return nil
}

// majorityVotes reports whether most of the servers that remain are voters and have caught up.
func majorityVotes(ctx context.Context, name string, port, replicas int) bool {
	ca := os.Getenv("CONSUL_CACERT")
	voting := 0
	for i := range replicas {
		api, err := apiclient.New(apiclient.Config{
			Address: fmt.Sprintf("%s-%d.%[1]s-server:%[3]d", name, i, port),
			Secure:  ca != "",
			TLS:     apiclient.TLS{CAFile: ca, ServerName: os.Getenv("CONSUL_TLS_SERVER_NAME")},
		})
		if err != nil {
			return false
		}
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		if api.Get(ctx, "/v1/agent/ready", url.Values{"voter": {""}}, nil) == nil {
			voting++
		}
		cancel()
		api.Close()
	}
	return voting > replicas/2
}

// interruptAgent waits until the agent has exited, because the kubelet's SIGTERM would abort the leave.
func interruptAgent(ctx context.Context, pidFile string) error {
	data, err := os.ReadFile(pidFile)
	if err != nil {
		return err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(data)))
	if err != nil || pid <= 0 {
		return fmt.Errorf("%s does not contain a process ID", pidFile)
	}
	agent, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	if err := agent.Signal(os.Interrupt); err != nil {
		return err
	}
	for agent.Signal(syscall.Signal(0)) == nil {
		if err := retry.Sleep(ctx, busyInterval); err != nil {
			return err
		}
	}
	return nil
}
