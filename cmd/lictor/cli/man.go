package cli

import (
	"flag"
	"fmt"
	"io"
	"strings"
)

var roffEscaper = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, `"`, `\(dq`, "^", `\(ha`, "~", `\(ti`, "\n", "\n\\&")

// roff escapes text so that no line of it is read as a request, and examples can be pasted into a shell.
func roff(text string) string { return `\&` + roffEscaper.Replace(text) }

// manName returns the name of a command's man page, such as lictor-kv-get.
func manName(command string) string {
	return strings.Join(strings.Fields("lictor "+command), "-")
}

// ManPages returns a section 1 man page for each command and group, by file name. The date has the form YYYY-MM-DD.
func ManPages(table []Command, version, date string) map[string]string {
	pages := map[string]string{}
	for _, cmd := range table {
		var page strings.Builder
		name := manName(cmd.Name)
		fmt.Fprintf(&page, ".TH %s 1 %s \"Lictor %s\" \"Lictor Manual\"\n.nh\n.ad l\n", strings.ToUpper(name), date, version)
		fmt.Fprintf(&page, ".SH NAME\n%s \\- %s\n", name, roff(cmd.Summary()))
		writeManBody(&page, table, cmd)
		pages[name+".1"] = page.String()
	}
	return pages
}

func writeManBody(w io.Writer, table []Command, cmd Command) {
	args := cmd.Args
	if cmd.New == nil {
		args = "<subcommand>"
	}
	fmt.Fprintf(w, ".SH SYNOPSIS\n.B %s\n%s\n.SH DESCRIPTION\n%s\n", roff(strings.TrimSpace("lictor "+cmd.Name)), roff(args), roff(cmd.About))
	heading := ".SH COMMANDS\n"
	for _, child := range table {
		if parent, _, _ := CutLast(child.Name); child.Name != "" && parent == cmd.Name {
			fmt.Fprintf(w, "%s.TP\n.BR %s (1)\n%s.\n", heading, roff(manName(child.Name)), roff(child.Summary()))
			heading = ""
		}
	}
	if cmd.New != nil {
		commandFlags, client := SplitFlags(cmd.Flags())
		writeManFlags(w, "OPTIONS", commandFlags)
		writeManFlags(w, "CLIENT OPTIONS", client)
	}
	if cmd.Example != "" {
		fmt.Fprintf(w, ".SH EXAMPLES\n.nf\n%s\n.fi\n", roff(cmd.Example))
	}
	if parent, _, _ := CutLast(cmd.Name); cmd.Name != "" {
		fmt.Fprintf(w, ".SH SEE ALSO\n.BR %s (1)\n", roff(manName(parent)))
	}
}

func writeManFlags(w io.Writer, title string, flags []*flag.Flag) {
	if len(flags) > 0 {
		fmt.Fprintf(w, ".SH %s\n", title)
	}
	for _, f := range flags {
		syntax, usage := DescribeFlag(f)
		fmt.Fprintf(w, ".TP\n.B %s\n%s\n", roff(syntax), roff(usage))
	}
}
