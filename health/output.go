package health

import (
	"io"

	"lictor/internal/foundation/sys/subprocess"
)

// maxBodySize limits how much of a response is read, so that an endless body does not use a core until the timeout.
const maxBodySize = 8 << 20

// tail returns the last limit bytes of a response body as valid UTF-8.
func tail(r io.Reader, limit int) string {
	out := subprocess.NewTail(limit)
	_, _ = io.Copy(out, io.LimitReader(r, int64(max(limit, maxBodySize)))) // a partial body is still useful output
	return out.Retained()
}
