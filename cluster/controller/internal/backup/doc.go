// Package backup is the controller of backups. It starts their runs, on a schedule or on request, and leads each
// run through its volumes by giving tasks to their nodes, one volume at a time.
//
// It never reaches a store. The leader does the steps of a run that need one, and nodes save the data.
package backup
