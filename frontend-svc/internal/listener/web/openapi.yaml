openapi: 3.1.0
info:
  title: NodeDB
  version: "1"
  description: SQL, documents and keys over HTTP. Every response has an X-Request-Id header, which repeats that of the request if it had one.
security: [{basic: []}, {bearer: []}, {certificate: []}]
paths:
  /v1/status:
    get:
      operationId: getStatus
      summary: Get the state of the process, also during startup and shutdown
      security: []
      responses:
        "200":
          description: The server is ready.
          content: &status {application/json: {schema: {$ref: "#/components/schemas/Status"}}}
        "503": {description: The server is not ready., content: *status}
        default: &problem {$ref: "#/components/responses/Problem"}
  /v1/openapi.json:
    get:
      operationId: getOpenAPI
      summary: Get this API description
      security: []
      responses:
        "200": {description: OpenAPI 3.1, content: {application/json: {schema: {type: object}}}}
        default: *problem
  /v1/login:
    post:
      operationId: login
      summary: Log in and get a token or a cookie
      security: []
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Credentials"}}}}
      responses: &identity
        "200": {description: The user, content: {application/json: {schema: {$ref: "#/components/schemas/Identity"}}}}
        default: *problem
  /v1/logout:
    post:
      operationId: logout
      summary: Delete the login cookie
      security: []
      responses: {"204": {description: Done}, default: *problem}
  /v1/session:
    get: {operationId: getSession, summary: Get the authenticated user, responses: *identity}
  /v1/cluster:
    get:
      operationId: getCluster
      summary: List processes, shards and problems (superusers only)
      responses:
        "200": {description: The cluster, content: {application/json: {schema: {$ref: "#/components/schemas/Cluster"}}}}
        default: *problem
  /v1/query:
    post:
      operationId: query
      summary: Run SQL
      parameters: [&once {$ref: "#/components/parameters/IdempotencyKey"}]
      requestBody: &query {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Query"}}}}
      responses:
        "200":
          description: A result for each statement
          content:
            application/json:
              schema:
                type: object
                required: [results]
                properties:
                  results: {type: array, items: {$ref: "#/components/schemas/Result"}}
                  notices: {type: array, items: {$ref: "#/components/schemas/Notice"}}
        default: *problem
  /v1/query/stream:
    post:
      operationId: stream
      summary: Run SQL and stream the rows
      requestBody: *query
      responses:
        "200":
          description: >-
            A statement that returns rows produces a line with "columns" and one array per row. Every statement ends with a line with
            "tag". The last line has "done", or a problem as "error".
          content: {application/x-ndjson: {schema: {type: string}}}
        default: *problem
  /v1/batch:
    post:
      operationId: batch
      summary: Run operations on documents as one transaction
      parameters: [*once]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Batch"}}}}
      responses:
        "200":
          description: A result for each operation
          content:
            application/json:
              schema:
                type: object
                properties:
                  results:
                    type: array
                    items:
                      allOf:
                        - {type: object, required: [found], properties: {found: {type: boolean}}}
                        - {$ref: "#/components/schemas/Entry"}
                        - {$ref: "#/components/schemas/Page"}
                        - {$ref: "#/components/schemas/Hits"}
                        - {$ref: "#/components/schemas/Vertices"}
        default: *problem
  /v1/ingest:
    post:
      operationId: ingest
      summary: Write time-series points in InfluxDB's line protocol
      description: >-
        Missing collections, tags and fields are created. A rejected line does not affect any other line.
        After an error an unknown part of the lines is stored, and lines with timestamps can safely be sent again.
      parameters:
        - {name: schema, in: query, description: The schema of the collections. The default is the search path., schema: {type: string}}
        - {name: precision, in: query, description: The unit of timestamps, schema: {type: string, enum: [ns, us, ms, s, m, h], default: ns}}
      requestBody: {required: true, content: {text/plain: {schema: {type: string}}}}
      responses:
        "200":
          description: All lines are durable.
          content: &ingested {application/json: {schema: {$ref: "#/components/schemas/Ingested"}}}
        "422":
          description: Some lines were rejected, and all others are durable.
          content: *ingested
        default: *problem
  /v1/collections:
    get:
      operationId: listCollections
      summary: List tables and collections, ordered by schema and name
      parameters: &page
        - {name: limit, in: query, schema: &limit {type: integer, minimum: 1, maximum: 1000, default: 100}}
        - {name: cursor, in: query, description: The "next" value of the previous page, schema: {type: string}}
      responses:
        "200":
          description: A page
          content:
            application/json:
              schema:
                type: object
                properties:
                  collections: {type: array, items: {$ref: "#/components/schemas/Collection"}}
                  next: {type: string}
        default: *problem
  /v1/collections/{name}:
    parameters:
      - &name {name: name, in: path, required: true, schema: {type: string}}
      - &schema {name: schema, in: query, description: The default is the search path, schema: {type: string}}
    get:
      operationId: listDocuments
      summary: List documents in key order
      parameters: *page
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/Page"}}}}
        default: *problem
    post:
      operationId: insertDocument
      summary: Insert a document, taking its key from its fields or from column defaults
      parameters: [*once]
      requestBody: &object {required: true, content: {application/json: {schema: {type: object}}}}
      responses: {"201": &document {$ref: "#/components/responses/Document"}, default: *problem}
  /v1/collections/{name}/{key}:
    parameters:
      - *name
      - *schema
      - {name: key, in: path, required: true, description: One path segment per key column, schema: {type: string}}
      - {name: If-Match, in: header, description: "Fail with 412 unless the document has one of these ETags; * matches any ETag", schema: {type: string}}
    get:
      operationId: getDocument
      summary: Read a document
      parameters: [{name: If-None-Match, in: header, schema: {type: string}}]
      responses: {"200": *document, "304": {description: The document matches If-None-Match.}, default: *problem}
    put:
      operationId: putDocument
      summary: Write a whole document
      parameters: [*once, {name: If-None-Match, in: header, description: Write only if the document does not exist, schema: {const: "*"}}]
      requestBody: *object
      responses: {"200": *document, "201": *document, default: *problem}
    patch:
      operationId: patchDocument
      summary: Update fields with a JSON merge patch (RFC 7396)
      parameters: [*once]
      requestBody:
        required: true
        content: {application/merge-patch+json: {schema: {type: object}}, application/json: {schema: {type: object}}}
      responses: {"200": *document, default: *problem}
    delete:
      operationId: deleteDocument
      summary: Delete a document
      parameters: [*once]
      responses: {"204": {description: The document was deleted.}, default: *problem}
  /v1/search/{name}:
    post:
      operationId: search
      summary: Find the rows that match a text, a vector or both best
      parameters:
        - {name: name, in: path, required: true, description: The table or collection, schema: {type: string}}
        - {name: schema, in: query, description: Its schema. The default is the search path., schema: {type: string}}
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Search"}}}}
      responses:
        "200": {description: "The hits, best first", content: {application/json: {schema: {$ref: "#/components/schemas/Hits"}}}}
        default: *problem
  /v1/graphs/{name}/neighbors:
    post:
      operationId: neighbors
      summary: List the vertices of a property graph that are near one vertex
      parameters: &graph
        - {name: name, in: path, required: true, description: The property graph, schema: {type: string}}
        - {name: schema, in: query, description: Its schema. The default is the search path., schema: {type: string}}
      requestBody: &traversal {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Traversal"}}}}
      responses:
        "200": {description: "The vertices, nearest first", content: {application/json: {schema: {$ref: "#/components/schemas/Vertices"}}}}
        default: *problem
  /v1/graphs/{name}/paths:
    post:
      operationId: path
      summary: Find a shortest path between two vertices of a property graph
      parameters: *graph
      requestBody: *traversal
      responses:
        "200": {description: "The vertices of the path in order, or none", content: {application/json: {schema: {$ref: "#/components/schemas/Vertices"}}}}
        default: *problem
  /v1/streams/{name}/poll:
    post:
      operationId: pollStream
      summary: Read the next events of a change stream
      parameters: &source
        - {name: name, in: path, required: true, schema: {type: string}}
        - {name: schema, in: query, schema: {type: string}}
      requestBody: &poll {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Poll"}}}}
      responses: &polled
        "200": {description: The events in order, content: {application/json: {schema: {$ref: "#/components/schemas/Events"}}}}
        default: *problem
  /v1/streams/{name}/commit:
    post:
      operationId: commitStream
      summary: Commit the offsets of a consumer group of a change stream
      parameters: *source
      requestBody: &commit {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Commit"}}}}
      responses: &committed {"204": {description: The offsets are committed.}, default: *problem}
  /v1/streams/{name}/events:
    get:
      operationId: followStream
      summary: Receive a change stream as server-sent events
      parameters: &follow
        - {name: name, in: path, required: true, schema: {type: string}}
        - {name: schema, in: query, schema: {type: string}}
        - {name: after, in: query, description: "A position, or now", schema: {type: string}}
        - {name: snapshot, in: query, description: Only for a change stream, schema: {type: boolean}}
        - {name: Last-Event-ID, in: header, description: Replaces after and snapshot, schema: {type: string}}
      responses: &followed
        "200": {description: Each event has its position as its ID., content: {text/event-stream: {schema: {type: string}}}}
        default: *problem
  /v1/topics/{name}/poll:
    post: {operationId: pollTopic, summary: Read the next messages of a topic, parameters: *source, requestBody: *poll, responses: *polled}
  /v1/topics/{name}/commit:
    post:
      operationId: commitTopic
      summary: Commit the offsets of a consumer group of a topic
      parameters: *source
      requestBody: *commit
      responses: *committed
  /v1/topics/{name}/events:
    get: {operationId: followTopic, summary: Receive a topic as server-sent events, parameters: *follow, responses: *followed}
  /v1/topics/{name}/publish:
    post:
      operationId: publish
      summary: Publish messages to a topic, in one transaction
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
        - {name: schema, in: query, schema: {type: string}}
        - $ref: "#/components/parameters/IdempotencyKey"
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Publish"}}}}
      responses:
        "200":
          description: All messages are durable.
          content: {application/json: {schema: {type: object, properties: {published: {type: integer}}}}}
        default: *problem
  /v1/ws:
    get:
      operationId: upgrade
      summary: Open a WebSocket session that uses JSON-RPC 2.0
      responses: {"101": {description: The socket is open.}, default: *problem}
components:
  securitySchemes:
    basic: {type: http, scheme: basic}
    bearer: {type: http, scheme: bearer, description: "A token from /v1/login, an API key, or a JWT"}
    certificate: {type: mutualTLS, description: The common name of the certificate is the user name}
  parameters:
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: For 24 hours, repeating the request with the same key returns the first successful response and has no other effect.
      schema: {type: string}
  responses:
    Problem:
      description: An error (RFC 9457)
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Document:
      description: The document as it is stored
      headers:
        ETag: {schema: {type: string}}
        Location: {description: Sent with status 201, schema: {type: string}}
      content: {application/json: {schema: {type: object}}}
  schemas:
    Status:
      type: object
      required: [state, phase, version]
      properties:
        version: {type: string}
        state: {enum: [starting, ready, unavailable, draining, failed]}
        phase: {type: string}
        waiting: &strings {type: array, items: {type: string}}
    Credentials:
      type: object
      required: [password]
      properties:
        user: {type: string, description: Not required with an API key}
        password: {type: string, format: password, description: A password or an API key}
        cookie: {type: boolean, description: Set a cookie instead of returning the token}
    Identity:
      type: object
      required: [user, superuser]
      properties:
        user: {type: string}
        superuser: {type: boolean}
        expires: {type: string, format: date-time}
        token: {type: string}
    Cluster:
      type: object
      description: The JSON output of the `nodedb cluster` commands status, nodes, shards and explain
      properties:
        status: {type: object}
        nodes: &objects {type: array, items: {type: object}}
        shards: *objects
        findings: *objects
    Statement:
      type: object
      required: [sql]
      properties:
        sql: &sql {type: string, description: May contain several statements if there are no parameters}
        params: &params {type: array, items: {}, description: "Values for $1, $2, ..."}
    Query:
      type: object
      oneOf: [{required: [sql]}, {required: [statements]}]
      properties:
        sql: *sql
        params: *params
        statements: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Statement"}}
        transaction: {type: boolean, description: Run all statements in one transaction}
        settings: {type: object, additionalProperties: {type: string}}
        max_rows: {type: integer, minimum: 0, description: Row limit per statement; 0 means no limit}
        format: {enum: [json, text], default: json}
    Result:
      type: object
      required: [tag]
      properties:
        columns: {type: array, items: {type: object, properties: {name: {type: string}, type: {type: string}}}}
        rows: {type: array, items: {type: array, items: {}}}
        tag: {type: string}
        count: {type: integer}
        truncated: {type: boolean}
    Notice:
      type: object
      properties:
        severity: {type: string}
        sqlstate: {type: string}
        message: {type: string}
        details: {type: string}
        advice: {type: string}
    Ingested:
      type: object
      required: [stored, rejected, rejections]
      properties:
        stored: {type: integer}
        rejected: {type: integer}
        rejections: {type: array, description: The first 100 rejected lines, items: {$ref: "#/components/schemas/Rejection"}}
    Rejection:
      type: object
      properties:
        line: {type: integer, minimum: 1}
        code: {type: string}
        sqlstate: {type: string}
        message: {type: string}
    Batch:
      type: object
      properties:
        operations: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Operation"}}
    Operation:
      type: object
      required: [op, collection]
      properties:
        op: {enum: [get, put, insert, patch, delete, list, search, neighbors, path]}
        schema: {type: string}
        collection: {type: string}
        key: {type: [string, number, boolean, array], items: {type: [string, number, boolean]}}
        document: {type: object}
        if_match: {type: string}
        if_absent: {type: boolean}
        cursor: {type: string}
        limit: *limit
        search: {$ref: "#/components/schemas/Search"}
        graph: {$ref: "#/components/schemas/Traversal"}
    Traversal:
      type: object
      required: [source]
      properties:
        source: &vertex {type: [string, number, boolean, array], items: {type: [string, number, boolean]}}
        target: *vertex
        source_table: {type: string, description: "The vertex table of the source, if there are several"}
        target_table: {type: string, description: "The vertex table of the target, if there are several"}
        edge_label: {type: string, description: The default is to follow all edges.}
        direction: {enum: [out, in, both], default: out}
        weight: {type: string, description: The edge property whose sum a path minimizes}
        hops: {type: integer, minimum: 1, default: 1, description: The greatest distance of a neighbor}
        cursor: {type: string}
        limit: *limit
    Poll:
      type: object
      properties:
        after: {type: string, description: "A position, or now. The default is the oldest retained event."}
        snapshot: {type: boolean, description: Start a change stream with the current rows of its tables}
        group: {type: string, description: The consumer group that keeps the position}
        limit: {type: integer, minimum: 1, maximum: 10000, default: 1000}
        wait: {type: string, description: "How long to wait for an event, such as 30s"}
    Events:
      type: object
      required: [events, caught_up]
      properties:
        events: *objects
        position: {type: string, description: The value of after for the next poll without a group}
        receipt: {type: string, description: Commits the events of a group}
        caught_up: {type: boolean}
    Commit:
      type: object
      required: [group, receipt]
      properties:
        group: {type: string}
        receipt: {type: string}
    Publish:
      type: object
      required: [messages]
      properties:
        messages: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Message"}}
    Message:
      type: object
      required: [payload]
      properties:
        key: {type: string}
        payload: {description: "A string is published as it is, and any other value as its JSON text."}
    Vertices:
      type: object
      properties:
        vertices:
          type: array
          items:
            type: object
            required: [vertex_table, vertex]
            properties:
              vertex_table: {type: string}
              vertex: *vertex
              distance: {type: integer, description: The number of edges to a neighbor}
              step: {type: integer, description: "The position on a path, from 0"}
              cost: {type: number, description: The weight of a path up to this vertex}
        next: {type: string, description: "The cursor for the next page of neighbors, if there is one"}
    Search:
      type: object
      description: It needs a text, a vector or both. Several rankings are fused by reciprocal rank.
      properties:
        text: {type: string, description: 'Words, "phrases", +required, -excluded, prefix* and typo~'}
        text_columns: {type: array, maxItems: 8, items: {type: string}, description: The default is every column with a search index.}
        vector: {type: array, minItems: 1, maxItems: 16000, items: {type: number}}
        vector_column: {type: string, description: The default is the only vector column.}
        metric: {enum: [cosine, l2, inner_product, l1], description: "The default is that of the column's index, or else cosine."}
        filter:
          type: object
          maxProperties: 64
          description: Maps each column to a value, or to an object with the operators eq, ne, lt, lte, gt, gte, in and contains.
        fields: {type: array, items: {type: string}, description: The columns to return. The default is all except vectors.}
        limit: {type: integer, minimum: 1, maximum: 1000, default: 10}
    Hits:
      type: object
      properties:
        hits:
          type: array
          items:
            type: object
            required: [key, document]
            properties:
              key: *strings
              score: {type: number, description: "The BM25 score, in a search with a text"}
              distance: {type: [number, "null"], description: "The distance, in a search with a vector"}
              document: {type: object}
    Entry:
      type: object
      properties: {key: *strings, etag: {type: string}, document: {type: object}}
    Page:
      type: object
      properties:
        documents: {type: array, items: {$ref: "#/components/schemas/Entry"}}
        next: {type: string}
    Collection:
      type: object
      properties:
        schema: {type: string}
        name: {type: string}
        kind: {enum: [table, document, key_value, keyspace, timeseries]}
        key: *strings
    Problem:
      type: object
      required: [type, title, status, detail, code, sqlstate, retry, request_id]
      properties:
        type: {type: string, format: uri}
        title: {type: string}
        status: {type: integer}
        detail: {type: string, description: The error message}
        code: {type: string}
        sqlstate: {type: string}
        retry: {enum: ["no", request, transaction, unknown]}
        position: {type: integer, description: "Character position in the SQL text, starting at 1"}
        index: {type: integer, description: "Index of the failed statement or operation, starting at 0"}
        details: {type: string}
        advice: {type: string}
        schema: {type: string}
        table: {type: string}
        column: {type: string}
        constraint: {type: string}
        request_id: {type: string}
