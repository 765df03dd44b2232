package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// result is the raw outcome of one step.
type result struct {
	err     error
	status  int
	header  map[string]string // keys in lower case
	headers map[string]string // selected, canonical
	raw     []byte
	json    any
	isJSON  bool
	elapsed time.Duration
	kind    string // http, dns, cli

	exit    int            // cli
	stdout  []byte         // cli
	rcode   string         // dns
	records map[string]any // dns: see recordsByType
}

type run struct {
	sc     *Scenario
	dir    string
	agents map[string]*Agent
	vars   map[string]string
	bg     map[string]chan *result
	closed []int
	out    strings.Builder
	last   *result // of the current step; nil if it has no response
}

func runScenario(sc *Scenario) (o *outcome) {
	o = &outcome{sc: sc, transcript: transcript{Responses: map[int]response{}}}
	begin := time.Now()
	r := &run{sc: sc, agents: map[string]*Agent{}, vars: map[string]string{}, bg: map[string]chan *result{}}
	defer func() {
		o.took = time.Since(begin)
		if o.log == "" {
			o.log = r.out.String()
		}
	}()
	var err error
	r.dir, err = os.MkdirTemp("", "conf")
	if err == nil {
		r.dir, err = filepath.EvalSymlinks(r.dir)
	}
	if err != nil {
		o.fail, o.log = len(sc.Steps), err.Error()+"\n"
		o.transcript.SetupError = err.Error()
		return o
	}
	defer func() {
		for _, a := range r.agents {
			if a.process == nil {
				continue
			}
			a.process.Kill()
			if err := a.process.Err(); err != nil {
				o.fail++
				fmt.Fprintf(&r.out, "  %v\n", err)
			}
		}
		if *keepFlag {
			fmt.Fprintf(&r.out, "  kept %s\n", r.dir)
		} else {
			os.RemoveAll(r.dir)
		}
	}()
	if err := r.setup(); err != nil {
		if errors.Is(err, errSkip) {
			o.skipped, o.log = true, "needs its own agent"
			return o
		}
		o.fail, o.log = len(sc.Steps), fmt.Sprintf("  set-up: %v\n", err)
		o.transcript.SetupError = err.Error()
		return o
	}
	changed := false
	for i, s := range sc.Steps {
		r.last = nil
		lines, rec := r.step(s)
		if r.last != nil {
			o.transcript.Responses[i+1] = newResponse(r.what(s), r.last)
		}
		if rec {
			changed = true
		}
		if len(lines) == 0 {
			o.passed++
			if *verbose {
				fmt.Fprintf(&r.out, "  ok   %d %s\n", i+1, s.Name)
			}
			continue
		}
		o.fail++
		fmt.Fprintf(&r.out, "  DIFF %d %s: %s\n", i+1, s.Name, r.what(s))
		if len(lines) > *maxDiff {
			lines = append(lines[:*maxDiff], fmt.Sprintf("… %d more", len(lines)-*maxDiff))
		}
		for _, l := range lines {
			fmt.Fprintf(&r.out, "       %s\n", l)
		}
		if rest := len(sc.Steps) - i - 1; s.Required && rest > 0 {
			o.fail += rest
			fmt.Fprintf(&r.out, "       the %d steps after it need this one, and count as failed\n", rest)
			break
		}
	}
	if changed {
		if err := sc.save(); err != nil {
			fmt.Fprintf(&r.out, "  save: %v\n", err)
			o.fail++
		}
	}
	return o
}

func (r *run) what(s *Step) string {
	switch {
	case s.Req != "":
		return clip(r.expand(s.Req), 160)
	case s.DNS != nil:
		return "dns " + s.DNS.Type + " " + r.expand(s.DNS.Name)
	case s.Run != nil:
		return clip("$ "+r.expand(strings.Join(s.Run, " ")), 160)
	case s.Await != "":
		return "await " + s.Await
	}
	return s.Action
}

var errSkip = fmt.Errorf("skip")

func (r *run) setup() error {
	sc := r.sc
	if *addrFlag != "" {
		if sc.Config != nil || sc.Agents != nil {
			return errSkip
		}
		a := &Agent{Name: "node1", external: *addrFlag, dnsAddr: *dnsAddrFlag, Token: sc.Token, Ports: map[string]int{}}
		for _, s := range sc.Steps {
			if s.Action != "" && s.Action != "sleep" && s.Action != "write" || s.Run != nil && *binFlag == "" || s.DNS != nil && *dnsAddrFlag == "" {
				return errSkip
			}
		}
		var self struct {
			Config struct{ NodeName, NodeID string }
		}
		if err := a.get("/v1/agent/self", &self); err != nil {
			return fmt.Errorf("agent at %s: %w", *addrFlag, err)
		}
		a.Name, a.ID = self.Config.NodeName, self.Config.NodeID
		r.agents["node1"] = a
		r.baseVars()
		return nil
	}
	r.vars["dir"] = r.dir
	first := newAgent(*binFlag, r.dir, 1, "node1", nil, sc.Token)
	r.agents["node1"] = first
	r.baseVars()
	merge(first.conf, r.expandMap(sc.Config))
	if n, ok := first.conf["node_name"].(string); ok {
		first.Name = n
	}
	if err := first.start(); err != nil {
		return err
	}
	if err := first.waitReady(40 * time.Second); err != nil {
		return err
	}
	for i, spec := range sc.Agents {
		a := newAgent(*binFlag, r.dir, i+2, spec.Name, nil, sc.Token)
		if !spec.NoJoin {
			a.conf["retry_join"] = []string{fmt.Sprintf("127.0.0.1:%d", first.Ports["serf_lan"])}
			a.conf["retry_interval"] = "1s"
		}
		r.agents[spec.Name] = a
		r.baseVars()
		merge(a.conf, r.expandMap(spec.Config))
		if spec.Manual {
			continue
		}
		if err := a.start(); err != nil {
			return err
		}
		if spec.NoJoin {
			continue
		}
		if err := a.waitReady(40 * time.Second); err != nil {
			return err
		}
	}
	return nil
}
