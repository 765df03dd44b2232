package main

import (
	"os/exec"
	"runtime"
)

// openBrowser opens a URL with $BROWSER or the system default. It ignores failures, because the caller prints the URL.
func (c *console) openBrowser(address string) {
	program, args := c.getenv("BROWSER"), []string{address}
	switch {
	case program != "":
	case runtime.GOOS == "darwin":
		program = "open"
	case runtime.GOOS == "windows":
		program, args = "rundll32", []string{"url.dll,FileProtocolHandler", address}
	case c.getenv("DISPLAY") != "" || c.getenv("WAYLAND_DISPLAY") != "":
		program = "xdg-open"
	default:
		return
	}
	cmd := exec.Command(program, args...)
	if cmd.Start() == nil {
		go func() { _ = cmd.Wait() }()
	}
}
