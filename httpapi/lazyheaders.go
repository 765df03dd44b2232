package httpapi

import "net/http"

// A lazyHeaderWriter sets the common headers only when the response starts, so that thousands of blocking queries do not each hold
// a header map while they wait.
type lazyHeaderWriter struct {
	http.ResponseWriter
	setCommon   func(http.Header)
	initialized bool
}

func (w *lazyHeaderWriter) Header() http.Header {
	h := w.ResponseWriter.Header()
	if !w.initialized {
		w.initialized = true
		w.setCommon(h)
	}
	return h
}

func (w *lazyHeaderWriter) WriteHeader(status int) {
	w.Header()
	w.ResponseWriter.WriteHeader(status)
}

func (w *lazyHeaderWriter) Write(b []byte) (int, error) {
	w.Header()
	return w.ResponseWriter.Write(b)
}

// Unwrap returns the underlying writer, for http.ResponseController.
func (w *lazyHeaderWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
