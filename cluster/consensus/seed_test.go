package consensus

import _ "github.com/berthdev/berth/internal/seeds" // gives rapid its default seed
