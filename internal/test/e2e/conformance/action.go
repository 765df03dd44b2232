package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"lictor/internal/test/kit/proccluster"
)

func (r *run) action(s *Step) error {
	a := r.agent(s)
	switch s.Action {
	case "sleep":
		d, err := time.ParseDuration(s.Arg)
		if err != nil {
			return err
		}
		time.Sleep(d)
	case "write": // arg: file name under the scenario's directory
		p := filepath.Join(r.dir, r.expand(s.Arg))
		if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
			return err
		}
		text := r.expand(s.Text)
		if s.Merge != nil {
			text = encodeJSON(r.expandMap(s.Merge))
		}
		return os.WriteFile(p, []byte(text), 0o644)
	case "extract": // arg: a .tar.gz file for the agent's data directory, relative to the scenario's file
		if err := a.writeConfig(); err != nil {
			return err
		}
		archive := filepath.Join(filepath.Dir(r.sc.path), s.Arg)
		_, err := proccluster.Command{Path: "tar", Args: []string{"-xzof", archive, "-C", filepath.Join(a.dir, "data")}}.Run()
		return err
	case "start":
		if err := a.start(); err != nil {
			return err
		}
		if s.Arg != "no-wait" {
			return a.waitReady(40 * time.Second)
		}
	case "wait-ready":
		return a.waitReady(40 * time.Second)
	case "stop":
		a.stop(syscall.SIGTERM)
	case "kill":
		a.stop(syscall.SIGKILL)
	case "interrupt":
		a.stop(syscall.SIGINT)
	case "hup":
		return a.process.Signal(syscall.SIGHUP)
	case "restart":
		a.stop(syscall.SIGINT)
		if err := a.start(); err != nil {
			return err
		}
		return a.waitReady(40 * time.Second)
	case "reconfigure": // merge into the agent's configuration file
		merge(a.conf, r.expandMap(s.Merge))
		return a.writeConfig()
	case "helper": // arg "status N": what the helper's /switch answers from now on
		setSwitch(s.Arg)
	case "verify": // arg "CHAIN ROOT": names of saved certificates
		chain, root, _ := strings.Cut(s.Arg, " ")
		return verifyChain(r.vars[chain], r.vars[root])
	case "exited":
		_, err := a.process.Wait(20 * time.Second)
		return err
	default:
		return fmt.Errorf("unknown action %q", s.Action)
	}
	return nil
}
