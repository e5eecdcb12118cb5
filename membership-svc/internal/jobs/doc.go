// Package jobs carries out changes of the catalog, step by step where they need
// steps (package schema).
//
// A job is begun, advanced and ended by entries of the metadata group; between
// them the Engine of the leader raises floors in the shards and does the step's
// work there. It does both again after a crash: floors only rise, and work may be
// repeated. A change whose work fails is undone; one that is past its last point
// of return goes on for as long as it takes. A panic fails the job and never the
// process, as failure.go describes.
package jobs
