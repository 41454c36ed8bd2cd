package master

import (
	"context"

	"github.com/berthdev/berth/cluster/object"
)

// proposeAsync is consensus.Node.ProposeAsync for changesets that may have encrypted values. They have
// to pass the keyring, so that none with an old key is committed after a rotation has re-encrypted the
// state.
func (m *Master) proposeAsync(c object.Changeset, done func(index uint64, err error)) {
	ended, err := m.config.Keys.Admit(&c)
	if err != nil {
		done(0, err)
		return
	}
	m.node.ProposeAsync(c, func(index uint64, err error) { ended(); done(index, err) })
}

// propose is consensus.Node.Propose by way of proposeAsync.
func (m *Master) propose(ctx context.Context, c object.Changeset) (uint64, error) {
	type result struct {
		index uint64
		err   error
	}
	got := make(chan result, 1)
	m.proposeAsync(c, func(index uint64, err error) { got <- result{index, err} })
	select {
	case r := <-got:
		return r.index, r.err
	case <-ctx.Done():
		return 0, &object.Error{Code: object.CodeTimeout, Message: "the request ended after the changeset was sent, and before its commit was seen",
			Hint: "It may or may not have happened: check before you repeat it."}
	}
}
