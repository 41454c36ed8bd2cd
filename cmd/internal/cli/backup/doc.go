// Package backup has the commands that list, run, verify and restore backups. The masters and the nodes do the
// work, so the commands need neither the passphrase nor a connection to the store.
package backup
