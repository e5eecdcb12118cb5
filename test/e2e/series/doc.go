// Package series tests time-series collections through the client protocols of a whole database.
package series
