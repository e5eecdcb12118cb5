// Package product says which NodeDB this is.
package product

// Version is that of the product; `nodedb version` adds the commit of a build from a checkout.
const Version = "0.1.0"
