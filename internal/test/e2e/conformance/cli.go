package main

import (
	"context"
	"encoding/json"
	"os"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"time"

	"lictor/internal/test/kit/proccluster"
)

var spaceRE = regexp.MustCompile(`[ \t]+`)

func cleanLines(s string) []any {
	out := []any{}
	for _, l := range strings.Split(strings.ReplaceAll(s, "\r", ""), "\n") {
		out = append(out, strings.TrimSpace(spaceRE.ReplaceAllString(l, " ")))
	}
	for len(out) > 0 && out[len(out)-1] == "" {
		out = out[:len(out)-1]
	}
	return out
}

func (r *run) prepareCLI(s *Step) func() *result {
	a := r.agent(s)
	var args []string
	for _, x := range s.Run {
		args = append(args, r.expand(x))
	}
	env := proccluster.Environ("CONSUL_HTTP_ADDR="+a.httpAddr(), "HOME="+r.dir, "TERM=dumb", "BIN="+a.bin)
	tok := r.sc.Token
	if s.Token != "" {
		tok = r.expand(s.Token)
	}
	if tok != "" && tok != "-" {
		env = append(env, "CONSUL_HTTP_TOKEN="+tok)
	}
	for _, k := range sortedSave(s.Env) {
		env = append(env, k+"="+r.expand(s.Env[k]))
	}
	stdin := r.expand(s.Stdin)
	limit := 30 * time.Second
	if s.Limit != "" {
		if d, err := time.ParseDuration(s.Limit); err == nil {
			limit = d
		}
	}
	n := r.normer(s)
	return func() *result {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		cmd := proccluster.Command{Path: a.bin, Args: args, Env: env, Dir: r.dir}.Cmd(ctx)
		cmd.Stdin = strings.NewReader(stdin)
		so, se := &syncBuf{}, &syncBuf{}
		cmd.Stdout, cmd.Stderr = so, se
		cmd.WaitDelay = 2 * time.Second
		begin := time.Now()
		if err := cmd.Start(); err != nil {
			return &result{err: err}
		}
		done := make(chan struct{})
		if s.StopWhen != "" {
			re, err := regexp.Compile(s.StopWhen)
			if err != nil {
				return &result{err: err}
			}
			go func() {
				for start := time.Now(); ; {
					select {
					case <-done:
						return
					case <-time.After(100 * time.Millisecond):
					}
					if so.String()+se.String() == "" && time.Since(start) < 2*time.Second { // it may not handle signals yet
						continue
					}
					if re.MatchString(so.String()) || re.MatchString(se.String()) {
						cmd.Process.Signal(os.Interrupt)
						return
					}
				}
			}()
		}
		cmd.Wait()
		close(done)
		v := map[string]any{"exit": json.Number(strconv.Itoa(cmd.ProcessState.ExitCode()))}
		if ctx.Err() != nil {
			v["exit"] = "did not end in " + limit.String()
		}
		put := func(name, mode, s string) {
			switch mode {
			case "ignore":
				return
			case "json":
				if j, err := decodeJSON([]byte(s)); err == nil {
					v[name] = j
					return
				}
			case "shape":
				if strings.TrimSpace(s) == "" {
					v[name] = "<empty>"
				} else {
					v[name] = "<text>"
				}
				return
			}
			lines := cleanLines(s)
			if mode == "first" && len(lines) > 1 {
				lines = lines[:1]
			}
			for i, l := range lines {
				lines[i] = indexRE.ReplaceAllString(n.text(l.(string)), "$1$2<index>")
			}
			if mode == "sorted" {
				sort.Slice(lines, func(i, j int) bool { return lines[i].(string) < lines[j].(string) })
			}
			if len(lines) > 0 {
				v[name] = lines
			}
		}
		put("stdout", s.Stdout, so.String())
		put("stderr", s.Stderr, se.String())
		return &result{
			kind: "cli", json: v, isJSON: true, raw: []byte(so.String() + se.String()), elapsed: time.Since(begin), header: map[string]string{},
			exit: cmd.ProcessState.ExitCode(), stdout: []byte(so.String()),
		}
	}
}
