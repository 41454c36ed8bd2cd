package box

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
)

// KubernetesOptions selects a variant of the cluster.
type KubernetesOptions struct {
	// Tuned raises the rate limits of all components, and removes kube-proxy's pause between updates.
	Tuned bool
	// WithoutNode starts only the control plane, which then accepts nodes that send no heartbeats.
	WithoutNode bool
}

// Kubernetes is a running cluster. All components, and kubectl in its box, share the token of one administrator.
type Kubernetes struct {
	box     *Box
	options KubernetesOptions
	token   string
	client  *http.Client
}

const kubeletConfig = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
oomScoreAdj: 0
failSwapOn: false
clusterDomain: cluster.local
clusterDNS: [` + Host + `]
volumePluginDir: /var/lib/flex
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi}
authentication:
  anonymous: {enabled: true}
  webhook: {enabled: false}
authorization: {mode: AlwaysAllow}
`

const corefile = `.:53 {
  bind ` + Host + `
  kubernetes cluster.local in-addr.arpa {
    kubeconfig kubeconfig
    pods insecure
  }
}
`

// StartKubernetes starts a cluster, and returns when it accepts pods.
func (b *Box) StartKubernetes(ctx context.Context, options KubernetesOptions) (*Kubernetes, error) {
	k := &Kubernetes{box: b, options: options}
	if err := k.createCredentials(ctx); err != nil {
		return nil, err
	}
	if err := k.startAPIServer(); err != nil {
		return nil, err
	}
	if !options.WithoutNode {
		if err := b.StartContainerd(ctx, "k8s.io"); err != nil {
			return nil, err
		}
	}
	if err := k.startControllers(ctx); err != nil {
		return nil, err
	}
	if !options.WithoutNode {
		if err := k.startNode(ctx); err != nil {
			return nil, err
		}
	}
	return k, k.awaitNamespace(ctx, "default")
}

// servingFlags name files in the working directory of the components.
var servingFlags = []string{"--tls-cert-file=" + certificateFile, "--tls-private-key-file=" + keyFile}

func (k *Kubernetes) startAPIServer() error {
	const etcd = "http://127.0.0.1:2379"
	err := k.box.start("etcd", "etcd", "--data-dir=/var/lib/etcd", "--log-level=warn",
		"--listen-client-urls="+etcd, "--advertise-client-urls="+etcd)
	if err != nil {
		return err
	}
	flags := []string{
		"--etcd-servers=" + etcd,
		"--advertise-address=" + Host,
		"--token-auth-file=" + tokenFile,
		"--authorization-mode=RBAC",
		"--allow-privileged",
		"--service-cluster-ip-range=" + serviceRange,
		"--service-account-key-file=" + certificateFile,
		"--service-account-signing-key-file=" + keyFile,
		"--service-account-issuer=" + apiServer,
		"--kubelet-preferred-address-types=InternalIP",
	}
	if k.options.WithoutNode {
		flags = append(flags, "--disable-admission-plugins=TaintNodesByCondition")
	}
	return k.box.start("kube-apiserver", "kube-apiserver", slices.Concat(flags, servingFlags)...)
}

// startComponent starts a client of the API server.
func (k *Kubernetes) startComponent(program string, flags ...[]string) error {
	args := append(slices.Concat(flags...), "--kubeconfig=kubeconfig")
	if k.options.Tuned {
		args = append(args, "--kube-api-qps=5000", "--kube-api-burst=5000")
	}
	return k.box.start(program, program, args...)
}

func (k *Kubernetes) startControllers(ctx context.Context) error {
	if err := k.awaitPath(ctx, "/readyz"); err != nil {
		return err
	}
	flags := []string{
		"--leader-elect=false",
		"--root-ca-file=" + certificateFile,
		"--service-account-private-key-file=" + keyFile,
		"--flex-volume-plugin-dir=/var/lib/flex",
	}
	if k.options.WithoutNode {
		flags = append(flags, "--node-monitor-grace-period=1h")
	}
	if err := k.startComponent("kube-controller-manager", servingFlags, flags); err != nil {
		return err
	}
	return k.startComponent("kube-scheduler", servingFlags, []string{"--leader-elect=false", "--authorization-always-allow-paths=/metrics"})
}

func (k *Kubernetes) startNode(ctx context.Context) error {
	const path = "/api/v1/nodes/" + nodeName
	if err := errors.Join(k.box.Write("kubelet.yaml", kubeletConfig), k.box.Write("Corefile", corefile)); err != nil {
		return err
	}
	if err := k.startComponent("kubelet", servingFlags, []string{"--node-ip=" + Host, "--config=kubelet.yaml"}); err != nil {
		return err
	}
	if err := k.awaitPath(ctx, path); err != nil {
		return err
	}
	// The size of the connection table belongs to the host, so kube-proxy must leave it alone.
	flags := []string{"--cluster-cidr=" + podRange, "--conntrack-max-per-core=0", "--oom-score-adj=0"}
	if k.options.Tuned {
		flags = append(flags, "--iptables-min-sync-period=1ms")
	}
	if err := errors.Join(k.startComponent("kube-proxy", flags), k.box.start("coredns", "coredns", "-conf", "Corefile")); err != nil {
		return err
	}
	return k.box.Await(ctx, "a node without taints", func() bool {
		node, err := k.Get(ctx, path)
		return err == nil && !strings.Contains(node, `"taints"`)
	})
}
