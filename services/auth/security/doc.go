// Package security decides who may log in, and who may do what.
//
// A process that decides has Registries: what the catalog says about access, in the shape in
// which it is asked. Rights is their content at one moment, and answers without locks or
// allocations. The package changes nothing in the catalog and knows no protocol.
package security
