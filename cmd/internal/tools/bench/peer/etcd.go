package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
)

// Etcd is a cluster of three members that use TLS for clients and for each other.
type Etcd struct {
	Members lab.Group

	addresses []string
	roots     *x509.CertPool
}

// StartEtcd starts a cluster. Its clients wait until it has a leader.
func StartEtcd(ctx context.Context, bed *lab.Bed) (*Etcd, error) {
	e := &Etcd{roots: x509.NewCertPool()}
	var peers, initial []string
	for i := range 3 {
		e.addresses, peers = append(e.addresses, lab.Address()), append(peers, "https://"+lab.Address())
		initial = append(initial, fmt.Sprintf("etcd%d=%s", i, peers[i]))
	}
	var members []*lab.Process
	for i, address := range e.addresses {
		name, url := fmt.Sprint("etcd", i), "https://"+address
		p, err := bed.Start(name, bed.Command(ctx, "etcd", "--name", name, "--data-dir", bed.Path(name), "--log-level", "error",
			"--listen-client-urls", url, "--advertise-client-urls", url, "--auto-tls",
			"--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i], "--peer-auto-tls",
			"--initial-cluster", strings.Join(initial, ",")))
		if err != nil {
			return nil, err
		}
		members, e.Members = append(members, p), append(e.Members, p.PID)
	}
	for i, p := range members {
		err := lab.Until(ctx, 50*time.Millisecond, func() (bool, error) {
			certificate, _ := os.ReadFile(bed.Path(fmt.Sprint("etcd", i), "fixtures/client/cert.pem")) // it may not exist yet
			return e.roots.AppendCertsFromPEM(certificate), p.Err()
		})
		if err != nil {
			return nil, err
		}
	}
	return e, nil
}

// Writer returns the client with a number. Clients are spread over the members, and are closed when ctx ends.
func (e *Etcd) Writer(ctx context.Context, number int) (load.Put, error) {
	conn, err := grpc.NewClient("passthrough:///"+e.addresses[number%len(e.addresses)], grpc.WithNoProxy(),
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{RootCAs: e.roots})),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true), grpc.ForceCodec(putCodec{})))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	metadata := strings.Repeat("m", 150) // as much as Berth stores beside the value
	return func(ctx context.Context, value string) error {
		return conn.Invoke(ctx, "/etcdserverpb.KV/Put", putRequest{fmt.Sprint("c", number), metadata + value}, nil)
	}, nil
}

type putRequest struct{ key, value string }

// putCodec encodes a putRequest and ignores the response, so that etcd's client library is not needed.
type putCodec struct{}

func (putCodec) Name() string { return "proto" }

func (putCodec) Unmarshal([]byte, any) error { return nil }

func (putCodec) Marshal(message any) ([]byte, error) {
	r, ok := message.(putRequest)
	if !ok {
		return nil, errors.New("the message is not a put request")
	}
	return appendField(appendField(nil, 1, r.key), 2, r.value), nil
}

// appendField appends a length-delimited field of a Protocol Buffers message.
func appendField(b []byte, number byte, value string) []byte {
	return append(binary.AppendUvarint(append(b, number<<3|2), uint64(len(value))), value...)
}
