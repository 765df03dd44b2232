package subprocess

import (
	"bytes"
	"cmp"
	"errors"
	"syscall"
)

// ScriptExtension is the file name extension that Script needs.
const ScriptExtension = ".cmd"

// shellFlags make cmd.exe skip AutoRun commands and run the text between the outermost quotes unchanged.
const shellFlags = "/d /s /c"

// ShellFrom returns the arguments with which Run or a Group runs a command line in %ComSpec%, or cmd.exe if that is unset.
func ShellFrom(getenv func(string) string, line string) []string {
	return []string{cmp.Or(getenv("ComSpec"), "cmd.exe"), shellFlags, line}
}

// shellCommandLine returns the raw command line for arguments from ShellFrom, and "" for any others. cmd.exe does not
// understand the backslashes with which os/exec escapes quotes.
func shellCommandLine(args []string) string {
	if len(args) != 3 || args[1] != shellFlags {
		return ""
	}
	return syscall.EscapeArg(args[0]) + " " + shellFlags + ` "` + args[2] + `"`
}

// Script returns the arguments that run a batch file with the given content.
func Script(path string, content []byte) ([]string, error) {
	if bytes.HasPrefix(content, []byte("#!")) {
		return nil, errors.New("scripts that start with #! cannot run on Windows; send a batch script")
	}
	return Shell(`"` + path + `"`), nil
}
