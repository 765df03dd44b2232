package cli

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
)

const helpWidth = 100

// A Topic is a heading in the root's list of commands.
type Topic string

// The topics. Program also has cobra's built-in commands.
const (
	Setup      Topic = "Setting up agents and clusters"
	Discovery  Topic = "Services and health"
	KV         Topic = "Key/value store"
	Mesh       Topic = "Service mesh and peering"
	Security   Topic = "Access control and encryption"
	Operations Topic = "Operating a cluster"
	Diagnosis  Topic = "Diagnosing problems"
	Program    Topic = "About this program"
)

// Topics returns all topics in the order of the help.
func Topics() []Topic {
	return []Topic{Setup, Discovery, KV, Mesh, Security, Operations, Diagnosis, Program}
}

// topicKey is the cobra annotation that holds a command's topic.
const topicKey = "topic"

// program returns the program name for help output. Consul's container entrypoint searches the help for "consul COMMAND".
func (c *Console) program() string {
	if c.Name == "consul" {
		return c.Name
	}
	return "lictor"
}

// writeHelp prints a command's usage, description, examples, flags and subcommands.
func writeHelp(w io.Writer, program string, cmd Command, children []*cobra.Command) {
	usage := strings.TrimSpace(program + " " + cmd.Name)
	if cmd.New == nil {
		usage += " <subcommand>"
	}
	fmt.Fprintf(w, "Usage: %s\n\n", strings.TrimSpace(usage+" "+cmd.Args))
	fmt.Fprintln(w, wrap(cmd.About, "  ", helpWidth))
	if cmd.Example != "" {
		title := "Example"
		if cmd.Name == "" {
			title = "Start here"
		}
		fmt.Fprintf(w, "\n%s:\n\n", title)
		for line := range strings.SplitSeq(cmd.Example, "\n") {
			fmt.Fprintf(w, "  $ %s\n", program+strings.TrimPrefix(line, "lictor"))
		}
	}
	if cmd.New != nil {
		writeFlags(w, cmd)
	}
	writeSubcommands(w, cmd, children)
}

func writeSubcommands(w io.Writer, cmd Command, children []*cobra.Command) {
	children = slices.DeleteFunc(slices.Clone(children), func(child *cobra.Command) bool { return child.Hidden })
	if len(children) == 0 {
		return
	}
	fmt.Fprintf(w, "\nSubcommands:\n")
	width := 0
	for _, child := range children {
		width = max(width, len(child.Name()))
	}
	if cmd.Name != "" {
		fmt.Fprintln(w)
		writeCommands(w, children, width)
		return
	}
	byTopic := map[Topic][]*cobra.Command{}
	for _, child := range children {
		topic := cmp.Or(Topic(child.Annotations[topicKey]), Program)
		byTopic[topic] = append(byTopic[topic], child)
	}
	for _, topic := range Topics() {
		fmt.Fprintf(w, "\n%s:\n", topic)
		writeCommands(w, byTopic[topic], width)
	}
}

// writeCommands prints one indented line per command. Running agents look for the lines of "agent" and
// "restart" before they restart into this binary.
func writeCommands(w io.Writer, commands []*cobra.Command, nameWidth int) {
	for _, command := range commands {
		fmt.Fprintf(w, "  %-*s  %s\n", nameWidth, command.Name(), command.Short)
	}
}

// writeFlags prints a command's own flags, then the shared client flags.
func writeFlags(w io.Writer, cmd Command) {
	commandFlags, client := SplitFlags(cmd.Flags())
	writeSection(w, "Flags", commandFlags)
	writeSection(w, "Client flags", client)
}

// ClientFlagSet returns the flags that all commands of the HTTP API share.
func ClientFlagSet() *flag.FlagSet {
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	new(Console).ClientFlags(fs)
	return fs
}

// SplitFlags separates a command's own flags from the shared client flags.
func SplitFlags(fs *flag.FlagSet) (commandFlags, client []*flag.Flag) {
	shared := ClientFlagSet()
	fs.VisitAll(func(f *flag.Flag) {
		if g := shared.Lookup(f.Name); g != nil && g.Usage == f.Usage {
			client = append(client, f)
		} else {
			commandFlags = append(commandFlags, f)
		}
	})
	return commandFlags, client
}

func writeSection(w io.Writer, title string, flags []*flag.Flag) {
	if len(flags) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s:\n", title)
	for _, f := range flags {
		syntax, usage := DescribeFlag(f)
		fmt.Fprintf(w, "\n  %s\n%s\n", syntax, wrap(usage, "      ", helpWidth))
	}
}

// DescribeFlag returns a flag's syntax and its description, including any default. A zero value means unset, so it is not shown.
func DescribeFlag(f *flag.Flag) (syntax, usage string) {
	name, usage := flag.UnquoteUsage(f)
	syntax = "-" + f.Name
	if name != "" {
		syntax += "=<" + name + ">"
	}
	value := f.DefValue
	if slices.Contains([]string{"", "false", "0", "0s"}, value) {
		return syntax, usage
	}
	if last := rune(value[len(value)-1]); !unicode.IsLetter(last) && !unicode.IsDigit(last) { // it would run into the period
		value = `"` + value + `"`
	}
	return syntax, usage + " Default: " + value + "."
}

// wrap breaks text into lines of at most width characters, each of which begins with indent.
func wrap(text, indent string, width int) string {
	var b strings.Builder
	used := 0
	for word := range strings.FieldsSeq(text) {
		switch {
		case used == 0:
			b.WriteString(indent)
			used = len(indent)
		case used+1+len(word) > width:
			b.WriteString("\n" + indent)
			used = len(indent)
		default:
			b.WriteByte(' ')
			used++
		}
		b.WriteString(word)
		used += len(word)
	}
	return b.String()
}
