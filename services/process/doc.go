// Package process runs services. It loads their configuration, gives each one an Env with which to
// register its tasks, takes them through startup and shutdown, and turns a failure into an exit
// code and a one-line message.
//
// Several services can run in one process. They then share its lifecycle, data directory, metrics
// and Directory, and call each other through that Directory as they would over a network.
//
// Build is called for all services before anything else runs, and must not block. The tasks that it
// registers with Hold and Go run later, in their phases. Env is safe for concurrent use, even after
// Build.
package process
