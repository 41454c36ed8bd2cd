package box

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"
)

const (
	apiServer       = "https://" + Host + ":6443"
	certificateFile = "kubernetes.crt"
	keyFile         = "kubernetes.key"
	tokenFile       = "tokens.csv"
)

const kubeconfig = `apiVersion: v1
kind: Config
current-context: box
contexts:
- name: box
  context: {cluster: box, user: admin}
clusters:
- name: box
  cluster: {server: "` + apiServer + `", certificate-authority: ` + certificateFile + `}
users:
- name: admin
  user: {token: %q}
`

// createCredentials creates one self-signed certificate for all servers, and one token for all clients.
func (k *Kubernetes) createCredentials(ctx context.Context) error {
	err := k.box.Do(ctx, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-subj", "/CN=box", "-addext", "subjectAltName=IP:"+Host, "-keyout", keyFile, "-out", certificateFile)
	if err != nil {
		return err
	}
	certificate, err := os.ReadFile(k.box.Path(certificateFile))
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}
	k.client = &http.Client{Transport: transport, Timeout: time.Minute}
	k.token = rand.Text()
	k.box.Setenv("KUBECONFIG", k.box.Path("kubeconfig"))
	return errors.Join(
		k.box.Write(tokenFile, k.token+",admin,1,system:masters"),
		k.box.Write("kubeconfig", fmt.Sprintf(kubeconfig, k.token)))
}

// Get returns the JSON at a path of the API.
func (k *Kubernetes) Get(ctx context.Context, path string) (string, error) {
	return k.request(ctx, http.MethodGet, path, "")
}

// Create posts an object in YAML to a path of the API.
func (k *Kubernetes) Create(ctx context.Context, path, object string) error {
	_, err := k.request(ctx, http.MethodPost, path, object)
	return err
}

func (k *Kubernetes) request(ctx context.Context, method, path, body string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, apiServer+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+k.token)
	request.Header.Set("Content-Type", "application/yaml")
	return send(k.client, request)
}

// SchedulerMetrics returns the scheduler's metrics in the text format of Prometheus.
func (k *Kubernetes) SchedulerMetrics(ctx context.Context) (string, error) {
	return Get(ctx, k.client, "https://"+Host+":10259/metrics")
}

// CreateNamespace creates a namespace, and returns when it accepts pods.
func (k *Kubernetes) CreateNamespace(ctx context.Context, name string) error {
	if err := k.Create(ctx, "/api/v1/namespaces", fmt.Sprintf("metadata: {name: %q}", name)); err != nil {
		return err
	}
	return k.awaitNamespace(ctx, name)
}

func (k *Kubernetes) awaitNamespace(ctx context.Context, name string) error {
	return k.awaitPath(ctx, "/api/v1/namespaces/"+name+"/serviceaccounts/default")
}

func (k *Kubernetes) awaitPath(ctx context.Context, path string) error {
	return k.box.Await(ctx, path, func() bool {
		_, err := k.Get(ctx, path)
		return err == nil
	})
}
