# A cluster on one machine: docker compose up
#
#   psql -h localhost -p 6432 -U nodedb nodedb    (password: docker compose exec membership-1 nodedb password)
#   http://localhost:6480/ (console, HTTP, WebSocket) and nodedb://localhost:6433, from this machine only
#   redis-cli -p 6381 --askpass, likewise
#   http://localhost:8086/write (InfluxDB line protocol), likewise
#   grpcurl -cacert deploy/certs/ca.crt -cert deploy/certs/admin.crt -key deploy/certs/admin.key localhost:7400 list
#
# NODEDB_STORAGE in the file .env sets the number of storage processes. The next `docker compose up
# -d` removes any containers above that number, so lower it only after `nodedb cluster
# decommission`. Never use --scale, because Compose does not remember it.
x-nodedb: &nodedb
  image: nodedb
  restart: unless-stopped
  stop_grace_period: 30s
  # The health check reports readiness in `docker ps`. Every container is unhealthy while the
  # membership processes have no quorum, and recovers by itself. Docker restarts a container
  # only when its process exits. If your tooling restarts unhealthy containers, as Swarm does,
  # add "--live" to the command.
  # Docker spends 20 times as much processor time on a probe as the probe itself, so probes are rare.
  healthcheck:
    test: ["CMD", "/nodedb-health"]
    interval: 30s
    timeout: 30s
    retries: 3
    start_period: 60s

x-member: &member
  <<: *nodedb
  depends_on:
    certs: {condition: service_completed_successfully}

# Health checks and metrics are available only on the containers' network. The port is not
# published.
x-settings: &settings {NODEDB_CERTS: /certs, NODEDB_SCRAPE: ":7403", NODEDB_SCRAPE_FROM: local}

x-member-settings: &member-settings
  <<: *settings
  NODEDB_PASSWORD: "${NODEDB_PASSWORD:-}"
  NODEDB_PASSWORD_FILE: /password/password
  # In a member's container, `nodedb cluster` authenticates with the member's own certificate.
  NODEDB_CA: /certs/ca.crt
  NODEDB_CERT: /var/lib/nodedb/certs/process.crt
  NODEDB_KEY: /var/lib/nodedb/certs/process.key

services:
  # Creates the certificates, the join token and an admin certificate once. No other container can
  # read deploy/certs. At each start, this one copies the files that each role needs.
  certs:
    image: nodedb
    build:
      context: .
      dockerfile: deploy/Dockerfile
      args:
        GO_IMAGE: ${GO_IMAGE:-golang:1.26}
    command: [certs, init, --if-missing, --out, /certs, --san, "localhost,127.0.0.1", --distribute, /dealt]
    volumes:
      - ./deploy/certs:/certs
      - membership-certs:/dealt/membership
      - storage-certs:/dealt/storage
      - gateway-certs:/dealt/gateway
      - frontend-certs:/dealt/frontend

  membership-1:
    <<: *member
    hostname: membership-1
    command: &membership [membership-svc, --initial-members, "membership-1,membership-2,membership-3", --initial-storage-nodes, "3"]
    environment: {<<: *member-settings, NODEDB_NODE: membership-1, NODEDB_ADVERTISE: membership-1, NODEDB_JOIN: "membership-2:7400,membership-3:7400"}
    ports: ["7400:7400"]
    volumes: ["membership-certs:/certs:ro", "membership-1:/var/lib/nodedb", "password:/password"]

  membership-2:
    <<: *member
    hostname: membership-2
    command: *membership
    environment: {<<: *member-settings, NODEDB_NODE: membership-2, NODEDB_ADVERTISE: membership-2, NODEDB_JOIN: "membership-1:7400,membership-3:7400"}
    volumes: ["membership-certs:/certs:ro", "membership-2:/var/lib/nodedb", "password:/password"]

  membership-3:
    <<: *member
    hostname: membership-3
    command: *membership
    environment: {<<: *member-settings, NODEDB_NODE: membership-3, NODEDB_ADVERTISE: membership-3, NODEDB_JOIN: "membership-1:7400,membership-2:7400"}
    volumes: ["membership-certs:/certs:ro", "membership-3:/var/lib/nodedb", "password:/password"]

  # Exits when the metadata group has a leader. The other services wait for that, so that the
  # password exists when `up` returns.
  members:
    image: nodedb
    command: [health, --addr, "membership-1:7403", --wait, 10m]
    depends_on: [membership-1, membership-2, membership-3]

  # Storage processes share a volume. Each uses the subdirectory with its container number.
  storage-svc:
    <<: *nodedb
    depends_on: &joins
      members: {condition: service_completed_successfully}
    command: [storage-svc, --data-claim]
    environment: &join {<<: *settings, NODEDB_JOIN: "membership-1:7400,membership-2:7400,membership-3:7400"}
    deploy: {replicas: "${NODEDB_STORAGE:-3}"}
    volumes: ["storage-certs:/certs:ro", "storage:/var/lib/nodedb"]

  gateway-svc:
    <<: *nodedb
    depends_on: *joins
    command: [gateway-svc]
    environment: *join
    deploy: {replicas: 2}
    volumes: ["gateway-certs:/certs:ro"]

  frontend-svc:
    <<: *nodedb
    depends_on: *joins
    command: [frontend-svc, --pg-addr, ":6432", --native-addr, ":6433", --http-addr, ":6480", --http-hosts, frontend-svc, --resp-addr, ":6381", --ilp-addr, ":8086"]
    environment: *join
    ports: ["6432:6432", "127.0.0.1:6433:6433", "127.0.0.1:6480:6480", "127.0.0.1:6381:6381", "127.0.0.1:8086:8086"]
    volumes: ["frontend-certs:/certs:ro", "frontend:/var/lib/nodedb"]

volumes:
  membership-1:
  membership-2:
  membership-3:
  password: # The first metadata leader generates the password.
  storage:
  frontend:
  membership-certs:
  storage-certs:
  gateway-certs:
  frontend-certs:
