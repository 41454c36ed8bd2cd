package monitor

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// BenchmarkScrape gathers the metrics of 5,000 nodes, 10,000 deployments with 100,000 pods, and 1,000
// volumes that a backup covers.
func BenchmarkScrape(b *testing.B) {
	now := time.Now()
	meta := func(kind object.Kind, i int) object.Meta {
		return object.Meta{Kind: kind, Namespace: "shop", Name: fmt.Sprint("x", i), Stack: "shop", CreatedAt: now}
	}
	objects := []object.Object{&object.Backup{Meta: meta(object.KindBackup, 0), Spec: object.BackupSpec{Schedule: "03:00", TimeZone: "Europe/Berlin", Volumes: []string{"*"}}}}
	for i := range 5_000 {
		name := fmt.Sprint("n", i)
		objects = append(objects, &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}},
			&object.Certificate{Meta: object.Meta{Kind: object.KindCertificate, Name: name}, Spec: object.CertificateSpec{Holder: name, Role: object.RoleNode, Expires: now}})
	}
	for i := range 10_000 {
		objects = append(objects, &object.Deployment{Meta: meta(object.KindDeployment, i), Spec: object.DeploymentSpec{Replicas: 10}})
	}
	for i := range 100_000 {
		p := &object.Pod{Meta: meta(object.KindPod, i)}
		p.Owner = object.Ref{Kind: object.KindReplicaSet, Namespace: "shop", Name: fmt.Sprint("x", i/10)}
		objects = append(objects, p)
	}
	for i := range 1_000 {
		objects = append(objects, &object.PersistentVolume{Meta: meta(object.KindVolume, i), Status: object.PersistentVolumeStatus{InUse: now}})
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(Scrape{State: state.Load(1, objects).Snapshot()})
	series := 0
	for b.Loop() {
		families, err := registry.Gather()
		if err != nil {
			b.Fatal(err)
		}
		series = 0
		for _, f := range families {
			series += len(f.GetMetric())
		}
	}
	b.ReportMetric(float64(series), "series")
}
