# The image for all NodeDB processes. It holds the static nodedb binary, the small
# nodedb-health probe, and the root certificates for S3 and identity providers. Build it with
#   docker build -f deploy/Dockerfile -t nodedb .
ARG GO_IMAGE=golang:1.26
FROM ${GO_IMAGE} AS build
# Building without the workspace avoids downloading the dependencies of the tests.
ENV CGO_ENABLED=0 GOFLAGS=-buildvcs=false GOWORK=off
COPY . /src
RUN cd /src/cmd \
	&& mkdir -p /out/var/lib/nodedb /out/tmp /out/etc/ssl/certs \
	&& cp /etc/ssl/certs/ca-certificates.crt /out/etc/ssl/certs/ \
	&& go build -trimpath -ldflags="-s -w" -o /out/ ./nodedb ./nodedb-health \
	&& go clean -cache -modcache

FROM scratch
COPY --from=build /out /
ENV PATH=/ NODEDB_DATA=/var/lib/nodedb
ENTRYPOINT ["/nodedb"]
CMD ["--help"]
