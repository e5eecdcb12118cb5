package rpcclient

// EitherFormat is the one entry of a cursor's Formats, since only each FETCH tells. Columns whose
// forms need the catalog then come as arrays of bytea: the text, and the binary form if there is one.
const EitherFormat = 2
