package object

// ClusterContext is how a client reaches a cluster. People recognize a cluster by it, and not by
// its id.
type ClusterContext struct {
	Name    string `json:"name,omitempty"`    // in the client's configuration
	Address string `json:"address,omitempty"` // of the first master that the client knows
}
