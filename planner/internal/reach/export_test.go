package reach

import "github.com/berthdev/berth/cluster/controller"

// The tests make their plans with package planner, which imports this one.

const Lines = reachLines

var TargetPort = controller.TargetPort
