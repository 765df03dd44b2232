// Lictor runs the agent and its CLI. The command table is in commands.go, the framework in package cli, and the commands
// in one package per group under command/.
package main

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

func main() {
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	c := &console{name: filepath.Base(os.Args[0]), in: os.Stdin, out: os.Stdout, err: os.Stderr, getenv: os.Getenv, signals: signals}
	os.Exit(run(context.Background(), c, os.Args[1:]))
}
