package profile

import "net/http"

// AgentPath is the path at which a node's agent serves profiles to the masters.
const AgentPath = "/v1/profile"

// Serve answers a request with the profile that its query describes. If it returns an error, it has written nothing.
// The caller must have authorized the request.
func Serve(w http.ResponseWriter, r *http.Request) error {
	request, err := Parse(r.URL.Query())
	if err != nil {
		return err
	}
	data, err := Take(r.Context(), request)
	if err != nil {
		return err
	}
	Write(w, data)
	return nil
}

// Write sends a profile as a response.
func Write(w http.ResponseWriter, data []byte) {
	w.Header().Set("Content-Type", ContentType)
	_, _ = w.Write(data) // fails only if the client has disconnected
}
