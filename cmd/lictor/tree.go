package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// runFunc runs a command with its positional arguments.
type runFunc func(ctx context.Context, args []string) error

// command is an entry in the command table.
type command struct {
	name    string // full name, such as "kv get"; "" for the root
	args    string // argument synopsis
	about   string // description; command lists show its first sentence
	example string // valid command lines, one per line
	// New declares the command's flags and returns the function to run after parsing. It is nil for a group.
	new    func(*flag.FlagSet, *console) runFunc
	files  bool // complete arguments as file names
	daemon bool // the command reads Console.Signals itself
}

func (row command) flags() *flag.FlagSet {
	fs := flag.NewFlagSet(row.name, flag.ContinueOnError)
	row.new(fs, new(console))
	return fs
}

var helpFlags = []string{"-h", "-help", "--help"}

// run runs one command line and returns the exit code.
func run(ctx context.Context, c *console, args []string) int {
	code := exitOK
	root := tree(c, commands(), &code)
	if len(args) > 1 && slices.Contains(helpFlags, args[0]) {
		args = append([]string{"help"}, args[1:]...) // Consul's container entrypoint runs "--help members".
	}
	root.SetArgs(args)
	if err := root.ExecuteContext(ctx); err != nil {
		return c.report(err, func(io.Writer) {})
	}
	return code
}

// tree builds the cobra command tree. The command that runs stores its exit code in code.
func tree(c *console, rows []command, code *int) *cobra.Command {
	nodes := map[string]*cobra.Command{}
	for _, row := range rows {
		node := build(c, row, code)
		nodes[row.name] = node
		if row.name != "" {
			parent, _, _ := cutLast(row.name)
			nodes[parent].AddCommand(node)
		}
	}
	root := nodes[""]
	root.SetIn(c.in)
	root.SetOut(c.out)
	root.SetErr(c.err)
	addCompletion(c, root, code)
	return root
}

// addCompletion adds cobra's completion command and makes it reject unknown shells.
func addCompletion(c *console, root *cobra.Command, code *int) {
	root.InitDefaultCompletionCmd()
	node, _, err := root.Find([]string{"completion"})
	if err != nil || node == root {
		return
	}
	node.DisableSuggestions = true
	node.Args = cobra.ArbitraryArgs
	node.RunE = func(_ *cobra.Command, args []string) error {
		*code = c.report(c.group(node, command{name: "completion"}, args), func(io.Writer) { fmt.Fprint(c.err, node.UsageString()) })
		return nil
	}
}

// cutLast splits a command name into its group and last word.
func cutLast(name string) (group, word string, found bool) {
	if at := strings.LastIndexByte(name, ' '); at >= 0 {
		return name[:at], name[at+1:], true
	}
	return "", name, false
}

func build(c *console, row command, code *int) *cobra.Command {
	_, word, _ := cutLast(row.name)
	if word == "" {
		word = "lictor"
	}
	short, _, _ := strings.Cut(row.about, ". ")
	node := &cobra.Command{
		Use: word, Short: strings.TrimSuffix(short, "."),
		DisableFlagParsing: true, SilenceErrors: true, SilenceUsage: true, DisableSuggestions: true,
		Args: cobra.ArbitraryArgs, ValidArgsFunction: row.complete,
	}
	help := func(w io.Writer) { writeHelp(w, c.program(), row, node.Commands()) }
	node.SetHelpFunc(func(target *cobra.Command, _ []string) {
		if target != node { // a cobra built-in
			fmt.Fprintf(c.out, "%s\n\n%s", target.Long, target.UsageString())
			return
		}
		help(c.out)
	})
	node.RunE = func(_ *cobra.Command, args []string) error {
		err := c.dispatch(node, row, args)
		if errors.Is(err, flag.ErrHelp) {
			help(c.out)
			return nil
		}
		*code = c.report(err, help)
		return nil
	}
	return node
}

// dispatch parses flags and runs a command. For a group it reports the missing or unknown subcommand.
func (c *console) dispatch(node *cobra.Command, row command, args []string) error {
	if row.new == nil {
		return c.group(node, row, args)
	}
	fs := flag.NewFlagSet(row.name, flag.ContinueOnError)
	do := row.new(fs, c)
	args, err := parse(fs, args)
	if err != nil {
		return err
	}
	ctx := node.Context()
	if !row.daemon {
		var stop func()
		ctx, stop = untilSignal(ctx, c.signals)
		defer stop()
	}
	return do(ctx, args)
}

func (c *console) group(node *cobra.Command, row command, args []string) error {
	code := exitError
	if row.name == "" {
		code = exitUnknown
	}
	if len(args) == 0 {
		return &failure{code: code, usage: true}
	}
	if slices.Contains(helpFlags, args[0]) {
		return flag.ErrHelp
	}
	if row.name == "" && slices.Contains([]string{"-v", "-version", "--version"}, args[0]) {
		return writeVersion(c, "pretty")
	}
	if name := strings.TrimLeft(args[0], "-"); row.name == "" && (name == "autocomplete-install" || name == "autocomplete-uninstall") {
		c.warnf("Warning: %s has no effect; see 'lictor completion -help' to set up shell completion\n", args[0])
		return nil
	}
	message := fmt.Sprintf("lictor has no command %q.", strings.TrimSpace(row.name+" "+args[0]))
	node.SuggestionsMinimumDistance = 2
	if near := node.SuggestionsFor(args[0]); len(near) > 0 {
		message += fmt.Sprintf(" Did you mean %q?", strings.TrimSpace(row.name+" "+near[0]))
	}
	return &failure{code: code, err: fmt.Errorf("%s Run '%s -help' to list the commands", message, node.CommandPath())}
}

// untilSignal returns a context that the first signal cancels. Calling stop cancels it and waits for its goroutine.
func untilSignal(ctx context.Context, signals <-chan os.Signal) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		select {
		case <-signals:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		cancel()
		<-done
	}
}

// complete provides shell completion for flags and file arguments.
func (row command) complete(node *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	if strings.HasPrefix(typed, "-") && row.new != nil {
		var names []string
		row.flags().VisitAll(func(f *flag.Flag) {
			name := "-" + f.Name
			if strings.HasPrefix(typed, "--") {
				name = "-" + name
			}
			if strings.HasPrefix(name, typed) {
				_, usage := flag.UnquoteUsage(f)
				names = append(names, name+"\t"+usage)
			}
		})
		return names, cobra.ShellCompDirectiveNoFileComp
	}
	if row.files {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}
