// Package oneoff derives the job of berth run from a workload. Its pod has nothing that the workload's pods lack, so
// the right to run commands in those is enough to create it. It takes nothing that they need for themselves.
package oneoff
