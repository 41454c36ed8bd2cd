package masterd

import (
	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cmd/internal/backupstore"
)

func (c *Config) backups() api.Backups { return backupstore.New(c.Data) }
