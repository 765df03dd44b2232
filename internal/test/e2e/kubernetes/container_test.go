//go:build e2e && linux

package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// process is one run of a container.
type process struct {
	container
	worker *podWorker
	root   string
	env    map[string]string
}

// prepare creates a container's environment and file system.
func (w *podWorker) prepare(c container) (*process, error) {
	env, err := w.environment(c)
	if err != nil {
		return nil, err
	}
	if w.volumes == nil {
		w.volumes, err = w.createVolumes()
		if err != nil {
			return nil, err
		}
	}
	root, err := w.createRoot(c)
	return &process{container: c, worker: w, root: root, env: env}, err
}

// run returns when the process has exited. It stops the process if the pod is deleted or set down, or if a probe demands it.
func (p *process) run(ctx context.Context, setState func(containerState)) error {
	argv := append([]string{entryPoint}, p.Args...)
	if len(p.Command) > 0 {
		argv = append(append([]string{}, p.Command...), p.Args...)
	}
	for i, arg := range argv {
		argv[i] = expand(arg, p.env)
	}
	if argv[0] == "chown" { // the stand-in's image lacks it
		argv[len(argv)-1] = p.worker.volumes[p.VolumeMounts[0].Name]
		return exec.Command(argv[0], argv[1:]...).Run()
	}
	cmd, err := p.start(argv, p.worker.output)
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(context.Background())
	var exitErr error
	go func() {
		exitErr = cmd.Wait()
		stop()
	}()
	go func() {
		for running.Err() == nil && !p.worker.isDown() {
			sleep(running, 50*time.Millisecond)
		}
		_ = cmd.Process.Kill()
	}()
	go func() {
		select {
		case <-running.Done():
		case <-ctx.Done():
			deleted, _ := errors.AsType[deletion](context.Cause(ctx))
			p.shutDown(running, cmd.Process, deleted.grace)
		}
	}()
	if p.worker.clockFile != "" {
		go p.worker.updateSecretFiles(running)
	}
	if err := p.runProbes(running, setState); err != nil {
		p.worker.logf("killing the container: %v", err)
		_ = cmd.Process.Kill()
	}
	<-running.Done()
	return exitErr
}

// shutDown runs the preStop hook and sends SIGTERM, and then SIGKILL when the grace period is over.
func (p *process) shutDown(running context.Context, main *os.Process, grace time.Duration) {
	p.worker.logf("stopping the container within %s", grace)
	ctx, cancel := context.WithTimeout(running, grace)
	defer cancel()
	if p.Lifecycle.PreStop != nil {
		err := p.perform(ctx, *p.Lifecycle.PreStop)
		p.worker.logf("preStop hook returned, with error %v", err)
	}
	_ = main.Signal(syscall.SIGTERM)
	<-ctx.Done()
	_ = main.Kill()
}

// start runs a program of the image in the container.
func (p *process) start(argv []string, output *os.File) (*exec.Cmd, error) {
	path, err := p.lookPath(argv[0])
	if err != nil {
		return nil, err
	}
	security := p.worker.pod.Spec.SecurityContext
	user := &syscall.Credential{Uid: imageUser, Gid: imageUser}
	if security.RunAsUser != 0 {
		user = &syscall.Credential{Uid: security.RunAsUser, Gid: security.RunAsGroup}
	}
	if security.FSGroup != 0 {
		user.Groups = []uint32{security.FSGroup}
	}
	cmd := &exec.Cmd{Path: path, Args: argv, Dir: "/", Stdout: output, Stderr: output}
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: p.root, Credential: user}
	for name, value := range p.env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	return cmd, p.worker.sandbox.do(cmd.Start)
}

func (p *process) lookPath(program string) (string, error) {
	if strings.Contains(program, "/") {
		return program, nil
	}
	for _, dir := range filepath.SplitList(p.env["PATH"]) {
		if _, err := os.Lstat(filepath.Join(p.root, dir, program)); err == nil {
			return filepath.Join(dir, program), nil
		}
	}
	return "", fmt.Errorf("the stand-in image has no program %q", program)
}
