// Package restictest provides stores for tests of backups: a real S3 server, and repositories that open quickly.
package restictest
