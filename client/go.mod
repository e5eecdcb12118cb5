module nodedb.internal/client

go 1.26.0

require (
	github.com/tinylib/msgp v1.6.4
	github.com/xdg-go/scram v1.4.0
)

require (
	github.com/philhofer/fwd v1.2.0 // indirect
	github.com/xdg-go/stringprep v1.0.4 // indirect
	golang.org/x/text v0.43.0 // indirect
)
