package kind

import "nodedb.internal/services/schema/catalog"

// Extended is a kind with operator classes that belong to extensions. An index can use such a class
// only while its extension exists.
type Extended interface {
	Kind
	// ExtensionOf returns the extension of the operator class of a part that Define has accepted, or
	// "" if the class is built in.
	ExtensionOf(p *catalog.IndexPart) string
}
