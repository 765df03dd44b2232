package health

import (
	"io"

	"lictor/internal/foundation/sys/subprocess"
)

// maxBodySize limits how much of a response is read, so that an endless body does not use a core until the timeout.
const maxBodySize = 8 << 20

const smallBody = 1 << 10

// tail returns the last limit bytes of a response body as valid UTF-8.
func tail(r io.Reader, limit int) string {
	out := subprocess.NewTail(limit)
	body := &io.LimitedReader{R: r, N: int64(max(limit, maxBodySize))}
	// Errors are ignored, because a partial body is still useful output. Most bodies are too short for io.Copy's buffer of 32 KiB.
	if _, err := io.CopyN(out, body, smallBody); err == nil {
		_, _ = io.Copy(out, body)
	}
	return out.Retained()
}
