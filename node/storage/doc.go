// Package storage manages the data of persistent volumes: in directories of this machine, in files
// with a file system of their own if a size is enforced, and on network storage. It attaches
// volumes, measures them, and creates and restores snapshots. Only the task "purge" deletes data.
// For the runtime, it also opens paths inside volumes, and gives empty directories their owner and
// first content.
//
// It knows neither masters nor containers: it gets the source of a volume and returns a directory.
// All state is on disk, so that it survives the process. Calls to network storage run separately
// with a timeout, since an unreachable server blocks processes that access its files.
package storage
