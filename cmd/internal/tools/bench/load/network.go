package load

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// network implements fake.Network. It sends the same request as client.WatchNetworkChanges, but the nodes of a
// process decode each line only once. Real nodes do that on their own processors, and here they would take
// them from the masters.
type network struct {
	*client.Client
	http    *http.Client
	masters []string
}

// WatchNetworkChanges implements fake.Network.
func (n network) WatchNetworkChanges(ctx context.Context, since uint64, each func(object.WatchEvent) error) error {
	url := fmt.Sprintf("https://%s/v1/watch?kinds=network,node,service,endpoints,ingress,policy_rules&network=true&since=%d", n.masters[rand.IntN(len(n.masters))], since)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	r.Header.Set(object.FormatHeader, strconv.Itoa(object.Format))
	answer, err := n.http.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	lines := bufio.NewScanner(answer.Body)
	for lines.Buffer(nil, 64<<20); lines.Scan(); {
		e, err := decoded.event(lines.Bytes())
		switch {
		case err != nil:
			return err
		case e.Error != nil: // also the body of a refusal
			return e.Error
		case e.Op == object.WatchSynced, e.Op == object.WatchBookmark:
			since = e.Index
		}
		e.Index = since // from which the watch can resume
		if err := each(e); err != nil {
			return err
		}
	}
	return lines.Err()
}

// decoded has the events of recent lines.
var decoded = lineCache{seed: maphash.MakeSeed(), events: map[uint64]object.WatchEvent{}}

type lineCache struct {
	seed   maphash.Seed
	mu     sync.Mutex
	events map[uint64]object.WatchEvent // by the hash of their lines
	size   int                          // of those lines
}

func (c *lineCache) event(line []byte) (object.WatchEvent, error) {
	key := maphash.Bytes(c.seed, line)
	c.mu.Lock()
	defer c.mu.Unlock()
	e, known := c.events[key]
	if known {
		return e, nil
	}
	if err := json.Unmarshal(line, &e); err != nil {
		return e, err
	}
	if c.size += len(line); c.size > 32<<20 {
		clear(c.events)
		c.size = len(line)
	}
	c.events[key] = e
	return e, nil
}
