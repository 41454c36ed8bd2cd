package textfile

import _ "github.com/berthdev/berth/cluster/clustertest/seeds" // gives rapid its default seed
