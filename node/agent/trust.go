package agent

import "sync"

// trustVersions is implemented by Identities whose files follow rotations of the cluster's CA.
type trustVersions interface {
	// TrustVersion returns the version of the trusted CAs in a pod's files; see object.ReportAnswer.Trust.
	TrustVersion(files map[string]string) int
}

// podTrust tracks whether the credentials of the node's pods have followed a rotation of the CA. The
// zero value is ready for use.
type podTrust struct {
	mu      sync.Mutex
	wanted  int             // the version that the masters have announced
	changed chan struct{}   // closed when wanted changes; nil until a worker waits for that
	have    map[*worker]int // the version in the files of each running pod with an identity
}

// announce stores the version from an answer of the masters.
func (p *podTrust) announce(version int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if version != p.wanted && p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
	p.wanted = version
}

// reached returns the newest announced version that all pods have.
func (p *podTrust) reached() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	lowest := p.wanted
	for _, version := range p.have {
		lowest = min(lowest, version)
	}
	return lowest
}

// check records the version in a pod's files. It reports whether they have to be renewed, and returns a
// channel that is closed when the masters announce another version.
func (p *podTrust) check(w *worker) (behind bool, changed <-chan struct{}) {
	versions, ok := w.a.cfg.Identities.(trustVersions)
	if !ok {
		return false, nil
	}
	version := versions.TrustVersion(w.identity.files)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.have == nil {
		p.have = map[*worker]int{}
	}
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	p.have[w] = version
	return version < p.wanted, p.changed
}

// forget removes a pod that has ended.
func (p *podTrust) forget(w *worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.have, w)
}
