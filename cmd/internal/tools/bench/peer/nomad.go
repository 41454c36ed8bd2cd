package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
)

// nomadServer configures a server that contacts nothing but the other servers, and that keeps silent nodes.
const nomadServer = `
name                 = %q
data_dir             = %q
bind_addr            = "127.0.0.1"
log_level            = "warn"
disable_update_check = true

advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}

ports {
  http = %s
  rpc  = %s
  serf = %s
}

consul {
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}

client {
  enabled = false
}

server {
  enabled          = true
  bootstrap_expect = 3
  heartbeat_grace  = "1h"

  default_scheduler_config {
    scheduler_algorithm = "spread"
  }

  server_join {
    retry_join     = [%q]
    retry_interval = "1s"
  }
}
`

const nomadJob = `{"Job": {"ID": "a", "TaskGroups": [{"Name": "a", "Count": %d, "Tasks": [
  {"Name": "a", "Driver": "exec", "Config": {"command": "a"}, "Resources": {"CPU": 100, "MemoryMB": 64}}]}]}}`

// Nomad is a cluster of three servers without TLS.
type Nomad struct {
	Servers lab.Group

	api  string // the address of the first server
	http *http.Client
}

// StartNomad starts a cluster, and returns when it can sign the identities of nodes and allocations.
func StartNomad(ctx context.Context, bed *lab.Bed) (*Nomad, error) {
	n := &Nomad{api: lab.Address(), http: &http.Client{Transport: &http.Transport{}}}
	port := func(address string) string { return address[strings.LastIndex(address, ":")+1:] }
	seed := lab.Address()
	var servers []*lab.Process
	for i, api, serf := 0, n.api, seed; i < 3; i, api, serf = i+1, lab.Address(), lab.Address() {
		name := fmt.Sprint("nomad", i)
		if err := bed.Write(name+".hcl", fmt.Sprintf(nomadServer, name, bed.Path(name), port(api), port(lab.Address()), port(serf), seed)); err != nil {
			return nil, err
		}
		p, err := bed.Start(name, bed.Command(ctx, "nomad", "agent", "-config", bed.Path(name+".hcl")))
		if err != nil {
			return nil, err
		}
		servers, n.Servers = append(servers, p), append(n.Servers, p.PID)
	}
	return n, lab.Until(ctx, 200*time.Millisecond, func() (bool, error) {
		var keys []json.RawMessage
		answer, _ := n.call(ctx, http.MethodGet, "operator/keyring/keys", "") // it fails until there is a leader
		return json.Unmarshal(answer, &keys) == nil && len(keys) > 0, errors.Join(servers[0].Err(), servers[1].Err(), servers[2].Err())
	})
}

// Submit registers a job with a number of allocations.
func (n *Nomad) Submit(ctx context.Context, allocations int) error {
	_, err := n.call(ctx, http.MethodPost, "jobs", fmt.Sprintf(nomadJob, allocations))
	return err
}

// Placed returns how many allocations of that job have a node.
func (n *Nomad) Placed(ctx context.Context) (int, error) {
	answer, err := n.call(ctx, http.MethodGet, "job/a/summary", "")
	if err != nil {
		return 0, err
	}
	var job struct {
		Summary map[string]struct{ Starting int }
	}
	err = json.Unmarshal(answer, &job)
	return job.Summary["a"].Starting, err
}

func (n *Nomad) call(ctx context.Context, method, path, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+n.api+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := n.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s: %s", method, request.URL, response.Status, bytes.TrimSpace(answer))
	}
	return answer, err
}
