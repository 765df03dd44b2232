package top

import (
	"os"

	"golang.org/x/sys/windows"
)

// enableControlSequences makes a console interpret control sequences until restore is called.
func enableControlSequences(out *os.File) (restore func(), err error) {
	console := windows.Handle(out.Fd())
	var mode uint32
	if err := windows.GetConsoleMode(console, &mode); err != nil {
		return nil, err
	}
	return func() { _ = windows.SetConsoleMode(console, mode) }, windows.SetConsoleMode(console, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING)
}
