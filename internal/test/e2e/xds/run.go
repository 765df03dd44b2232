package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	pollEvery   = 100 * time.Millisecond
	matchHolds  = 400 * time.Millisecond // a match counts once it has lasted so long
	recordQuiet = 4 * time.Second        // a view is recorded once it has lasted so long
)

// A run holds the state of one running scenario.
type run struct {
	options
	agents    []agent
	proxies   map[string]*proxy
	bootstrap any      // what the current step's command has printed
	variables []string // pairs of "${name}" and its value
	norm      normalizer

	defaultGatewayMode bool // proxy-defaults has had a mesh gateway mode
}

func runScenario(ctx context.Context, o options, s scenario) (err error) {
	dir, err := os.MkdirTemp("", "xds-"+s.name+"-")
	if err != nil {
		return err
	}
	if o.keep {
		fmt.Println("keep", dir)
	} else {
		defer os.RemoveAll(dir)
	}
	r := &run{options: o, proxies: map[string]*proxy{}, norm: normalizer{ports: map[string]string{}}}
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		for _, a := range r.agents {
			a.Close()
			err = errors.Join(err, a.Err())
		}
	}()
	for i, overlay := range s.Agents {
		name := fmt.Sprintf("node%d", i+1)
		a, err := openAgent(o.bin, name, filepath.Join(dir, name), s.Token)
		if err == nil {
			err = r.startAgent(ctx, a, overlay)
		}
		if err != nil {
			return fmt.Errorf("start %s: %w", name, err)
		}
	}
	cert, key, err := selfSigned()
	if err != nil {
		return err
	}
	r.variables = append(r.variables, `"${cert}"`, toJSON(cert, ""), `"${key}"`, toJSON(key, ""))
	if o.record {
		return r.recordSteps(ctx, s)
	}
	return r.compareSteps(ctx, s)
}

// startAgent adds an agent to the run, and starts it with the scenario's top-level settings.
func (r *run) startAgent(ctx context.Context, a agent, overlay map[string]any) error {
	r.agents = append(r.agents, a)
	for _, name := range portNames {
		port := strconv.Itoa(a.Ports[name])
		r.variables = append(r.variables, "${"+a.Name+"."+name+"}", port)
		r.norm.ports[port] = "<" + a.Name + "." + name + ">"
	}
	var settings map[string]any
	if err := json.Unmarshal([]byte(r.expand(toJSON(overlay, ""))), &settings); err != nil {
		return err
	}
	a.Settings["bootstrap"] = settings["server"] != false
	a.Set(settings)
	if err := a.Start(); err != nil {
		return err
	}
	return a.ready(ctx)
}

func (r *run) expand(s string) string { return strings.NewReplacer(r.variables...).Replace(s) }

func (r *run) compareSteps(ctx context.Context, s scenario) error {
	var recorded []recordedStep
	if err := readJSON(s.recording, &recorded); err != nil {
		return err
	}
	if len(recorded) != len(s.Steps) {
		return fmt.Errorf("%d steps, but %d are recorded", len(s.Steps), len(recorded))
	}
	want := view{}
	for i, st := range s.Steps {
		want.apply(recorded[i].Changes)
		err := r.perform(ctx, st)
		if err == nil {
			err = r.awaitMatch(ctx, want, r.timeout+time.Duration(st.Slow)*time.Second)
		}
		if err != nil {
			return fmt.Errorf("step %d (%s): %w", i+1, st.Name, err)
		}
	}
	return nil
}

func (r *run) recordSteps(ctx context.Context, s scenario) error {
	var recorded []recordedStep
	var before, after view
	for i, st := range s.Steps {
		err := r.perform(ctx, st)
		if err == nil {
			after, err = r.awaitQuiet(ctx, time.Duration(st.Slow)*time.Second)
		}
		if err != nil {
			return fmt.Errorf("step %d (%s): %w", i+1, st.Name, err)
		}
		recorded = append(recorded, recordedStep{st.Name, before.changesTo(after)})
		before = after
	}
	return writeFile(s.recording, toJSON(recorded, " "))
}

func (r *run) perform(ctx context.Context, st step) (err error) {
	for _, label := range st.Disconnect {
		r.proxies[label].disconnect()
	}
	for _, q := range st.Requests {
		r.defaultGatewayMode = r.defaultGatewayMode || setsDefaultGatewayMode(q)
		method, path, _ := strings.Cut(q.Req, " ")
		if _, err := r.agents[q.Agent].Do(ctx, method, path, r.expand(string(q.JSON))); err != nil {
			return err
		}
	}
	if r.bootstrap, err = r.runBootstrap(ctx, st.Bootstrap); err != nil {
		return fmt.Errorf("connect envoy -bootstrap: %w", err)
	}
	for label, id := range st.Connect {
		if r.proxies[label] == nil {
			r.proxies[label] = newProxy()
		}
		id.ID, id.Version = cmp.Or(id.ID, label), cmp.Or(id.Version, r.envoy)
		if err := r.proxies[label].connect(ctx, r.agents[id.Agent].Addr("grpc"), id); err != nil {
			return fmt.Errorf("connect %s: %w", label, err)
		}
	}
	return nil
}

// runBootstrap returns the configuration that the command prints, or its exit status.
func (r *run) runBootstrap(ctx context.Context, args []string) (any, error) {
	if args == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	// Not Agent.CLI: the command gets a token only if the scenario passes one.
	a := r.agents[0]
	cmd := proccluster.Command{Path: a.Path, Args: []string{"connect", "envoy", "-bootstrap"}, Dir: a.Dir,
		Env: proccluster.Environ("CONSUL_HTTP_ADDR=" + a.Addr("http"))}.Cmd(ctx)
	for _, arg := range args {
		cmd.Args = append(cmd.Args, r.expand(arg))
	}
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return outcome{exit.String(), string(exit.Stderr)}, nil
	}
	if err != nil {
		return nil, err
	}
	return decodeBootstrap(out)
}

// An outcome is the state of a stream or a command. Its detail is shown but not compared.
type outcome struct{ state, detail string }

// observe returns the normalized view and the details of the outcomes in it.
func (r *run) observe(ctx context.Context) (got view, details map[string]string, err error) {
	got, details = view{}, map[string]string{}
	got.apply(view{"bootstrap": r.bootstrap})
	for label, p := range r.proxies {
		if err := p.addTo(got, label); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", label, err)
		}
	}
	for key, value := range got {
		if o, ok := value.(outcome); ok {
			got[key], details[key] = o.state, strings.TrimSpace(o.detail)
		}
	}
	roots, err := r.agents[0].Do(ctx, "GET", "/v1/connect/ca/roots", "")
	if err != nil {
		return nil, nil, err
	}
	if err := r.norm.learnRoots([]byte(roots.Body)); err != nil {
		return nil, nil, err
	}
	return r.norm.object(got), details, nil
}

func (r *run) awaitMatch(ctx context.Context, want view, limit time.Duration) error {
	start := time.Now()
	for differed := start; ; time.Sleep(pollEvery) {
		got, details, err := r.observe(ctx)
		if err != nil {
			return err
		}
		lines, err := r.compare(want, got, details)
		if err != nil {
			return err
		}
		if len(lines) == 0 {
			if time.Since(differed) > matchHolds {
				return nil
			}
			continue
		}
		if differed = time.Now(); differed.Sub(start) > limit {
			if len(lines) > r.lines {
				lines = append(lines[:r.lines], fmt.Sprintf("and %d more", len(lines)-r.lines))
			}
			return fmt.Errorf("no match after %s\n%s", limit, strings.Join(lines, "\n"))
		}
	}
}

// compare lists the differences that are not intended.
func (r *run) compare(want, got view, details map[string]string) ([]string, error) {
	if r.defaultGatewayMode {
		var wantErr, gotErr error
		want, wantErr = withoutGatewayHashes(want)
		got, gotErr = withoutGatewayHashes(got)
		if err := errors.Join(wantErr, gotErr); err != nil {
			return nil, err
		}
	}
	undoIntended(want, got)
	return diffViews(want, got, details), nil
}

func (r *run) awaitQuiet(ctx context.Context, atLeast time.Duration) (view, error) {
	var last view
	start := time.Now()
	for changed := start; time.Since(start) < atLeast+time.Minute; time.Sleep(pollEvery) {
		got, _, err := r.observe(ctx)
		if err != nil {
			return nil, err
		}
		if !reflect.DeepEqual(last, got) {
			last, changed = got, time.Now()
		}
		if time.Since(changed) > recordQuiet && time.Since(start) > atLeast {
			return got, nil
		}
	}
	return nil, errors.New("the resources keep changing")
}
