package rpcclient

// EitherFormat is the only entry in a cursor's Formats, because each FETCH chooses its own format.
// Columns whose encoding needs the catalog are then sent as bytea arrays that hold the text form
// and, if there is one, the binary form.
const EitherFormat = 2
