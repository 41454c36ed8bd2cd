// Package traffic decides which pods receive the traffic of a service, also while a release changes their labels or
// ports. Endpoints, forecasts and the reports of revisions all use it.
package traffic
