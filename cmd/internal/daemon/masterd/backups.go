package masterd

import "github.com/berthdev/berth/cluster/api"

func (c *Config) backups() api.Backups { return nil }
