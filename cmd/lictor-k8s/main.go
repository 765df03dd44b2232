// Command lictor-k8s connects Kubernetes to Lictor. It is a separate module, so that the agent does not link client-go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"lictor/cmd/lictor-k8s/catalogsync"
	"lictor/cmd/lictor-k8s/controller"
)

// lictorVersion is set by the Makefile.
var lictorVersion = "unknown"

const usage = `Usage: lictor-k8s COMMAND [OPTIONS]

Commands:
  sync        Register Kubernetes Services in the catalog
  controller  Manage the Secrets, ACL tokens and server rollouts of the Helm chart
  pre-stop    Make a surplus server of the Helm chart leave Raft
  version     Print the version

Run "lictor-k8s COMMAND -help" for a command's options.
`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	err := run(ctx, os.Args[1:], slog.New(slog.NewTextHandler(os.Stderr, nil)))
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, log *slog.Logger) error {
	if len(args) == 0 {
		return fmt.Errorf("missing command\n\n%s", usage)
	}
	switch args[0] {
	case "sync":
		return catalogsync.Run(ctx, args[1:], os.Stderr)
	case "controller":
		return controller.Run(ctx, args[1:], log)
	case "pre-stop":
		return controller.PreStop(ctx, args[1:], log)
	case "version", "-version", "--version":
		fmt.Println("lictor-k8s", lictorVersion)
		return nil
	case "help", "-h", "-help", "--help":
		fmt.Print(usage)
		return nil
	}
	return fmt.Errorf("unknown command %q\n\n%s", args[0], usage)
}
