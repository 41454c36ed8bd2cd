package released

import (
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
