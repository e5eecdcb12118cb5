// Package backup tests backups to S3 buckets, using the real nodedb program and a third-party S3
// server.
package backup
