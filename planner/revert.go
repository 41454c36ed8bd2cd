package planner

import "github.com/berthdev/berth/cluster/object"

// forecastWithRevert returns the forecast of a plan and of its revert. Later forecasts of the plan leave the revert out.
func (m *Planner) forecastWithRevert(p *object.Plan) (object.Forecast, error) {
	p.Revert.Simulate = true
	defer func() { p.Revert = object.RevertOptions{} }()
	return m.Forecast(p)
}
