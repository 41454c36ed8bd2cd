package ingress

import "net/http"

// recorder records status and size of an answer.
type recorder struct {
	http.ResponseWriter
	status int
	bytes  int64
	failed bool // a write to the client has failed
}

func (w *recorder) WriteHeader(code int) {
	if w.status == 0 && code >= 200 {
		w.status = code
	}
	w.ResponseWriter.WriteHeader(code)
}

func (w *recorder) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	n, err := w.ResponseWriter.Write(b)
	w.bytes += int64(n)
	w.failed = w.failed || err != nil
	return n, err
}

// Flush is for callers that know only http.Flusher.
func (w *recorder) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }

// Unwrap gives http.ResponseController access to the other methods of the writer.
func (w *recorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }
