package box

import (
	"context"
	"os"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
)

// Master is a running master of Berth. Commands in its box are logged in as the administrator.
type Master struct {
	Config    client.Config
	NodeToken string
}

// StartBerth starts a master and a node that has Image.
func (b *Box) StartBerth(ctx context.Context) error {
	master, err := b.StartMaster(ctx, "--pods", podRange)
	if err != nil {
		return err
	}
	err = b.startBerthDaemon(ctx, "node", "--name", nodeName, "--data=/var/lib/berth", "--advertise", Host,
		"--join", master.Config.Addrs[0], "--join-token", master.NodeToken, "--resolv-conf=/etc/resolv.conf")
	if err != nil {
		return err
	}
	return b.Await(ctx, "the import of the image", func() bool {
		return b.Do(ctx, b.BerthProgram, "image", "import", b.Archive) == nil
	})
}

// StartMaster starts a cluster of Berth without nodes.
func (b *Box) StartMaster(ctx context.Context, flags ...string) (Master, error) {
	address, data := lab.Address(), "--data=/var/lib/berth-master"
	env := map[string]string{"BERTH_CONFIG": b.Path("config"), "BERTH_ADDR": address, "BERTH_INPUT": "0"}
	for name, value := range env {
		b.Setenv(name, value)
	}
	flags = append(flags, "--bootstrap", "--name=m1", data, "--listen", address, "--raft", lab.Address(), "--services", serviceRange)
	if err := b.startBerthDaemon(ctx, "master", flags...); err != nil {
		return Master{}, err
	}
	if err := b.Do(ctx, b.BerthProgram, "login", "--local", data); err != nil {
		return Master{}, err
	}
	config, err := client.Load("", func(name string) string { return env[name] })
	if err != nil {
		return Master{}, err
	}
	admin, err := client.New(config)
	if err != nil {
		return Master{}, err
	}
	defer admin.Close()
	issued, err := admin.CreateToken(ctx, object.TokenRequest{Role: object.RoleNode})
	return Master{config, issued.Token}, err
}

func (b *Box) startBerthDaemon(ctx context.Context, role string, flags ...string) error {
	if err := b.start(role, b.BerthProgram, append([]string{role, "run"}, flags...)...); err != nil {
		return err
	}
	return b.Await(ctx, "the "+role, func() bool {
		log, err := os.ReadFile(b.Path(role + ".log"))
		return err == nil && strings.Contains(string(log), role+" is up")
	})
}
