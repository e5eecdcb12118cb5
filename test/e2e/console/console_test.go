package console

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/embedded"
)

// markup is placed in names, keys, values, statements and errors, to test escaping.
const markup = "<u>x</u>"

const shop = `
CREATE TABLE cities (id int PRIMARY KEY, city text);
INSERT INTO cities VALUES (0, 'Lagos'), (1, 'Lima'), (2, 'Oslo'), (3, 'Pune'), (4, 'Kyoto'), (5, '<u>x</u>');
CREATE TABLE orders (id int PRIMARY KEY, city_id int, placed date, total numeric(8, 2));
INSERT INTO orders SELECT n, n * n % 13 % 7, date '2026-01-01' + n / 4, n * 37 % 101 + 0.5 FROM generate_series(1, 120) n;
CREATE TABLE "<u>x</u>" ("<u>x</u>" text);
INSERT INTO "<u>x</u>" VALUES ('<u>x</u>');
CREATE COLLECTION users;
INSERT INTO users [{ id: 'ada', name: 'Ada', card: 9007199254740993, tags: ['math'] }, { id: '<u>x</u>', name: '<u>x</u>' }];
CREATE COLLECTION carts TYPE KEY_VALUE (key text PRIMARY KEY, value text);
INSERT INTO carts VALUES ('k', 'apples');
CREATE USER "<u>x</u>" PASSWORD 'sesame'`

// visit holds a browser and a client that are connected to the same database.
type visit struct {
	*browser
	db   *embedded.DB
	conn *pgx.Conn
}

func TestConsole(t *testing.T) {
	receiver := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(receiver.Close)
	db, err := embedded.Start(embedded.Config{WebhookAllow: receiver.Listener.Addr().String()})
	check(t, err)
	t.Cleanup(func() { db.Stop(context.Background()) })
	conn, err := pgx.Connect(t.Context(), db.DSN())
	check(t, err)
	v := visit{open(t, "http://"+db.Addr("http")), db, conn}
	for sql := range strings.SplitSeq(shop, ";") {
		check(t, v.exec(sql))
	}
	v.logIn()
	v.cluster()
	v.statements()
	v.collections()
	v.series()
	v.graphs()
	v.search()
	v.events(receiver.URL)
	v.activity()
	v.anotherUser()
}

func (v visit) exec(sql string) error {
	_, err := v.conn.Exec(v.t.Context(), sql)
	return err
}

func (v visit) logIn() {
	v.write("[name=password]:focus", "wrong")
	v.checkPage("login")
	v.press("Enter")
	v.see("[role=alert]", "password")
	v.write("[name=password]:focus", v.db.Password())
	v.press("Enter")
}

// troubled is a mock overview of an unhealthy cluster, which a single process cannot produce.
const troubled = `{status: {leader: 'member-1'},
	findings: [{severity: 'warning', subject: 'node storage-3', problem: 'it is dead', advice: 'Start <u>x</u> again.'}],
	nodes: [
		{name: 'storage-1', role: 'storage', liveness: 'alive', ready: true, phase: 'GatewayEnable', replicas: 1},
		{name: 'storage-2', role: 'storage', liveness: 'alive', phase: 'ShardReplay', waiting: ['shards'], replicas: 1},
		{name: 'storage-3', role: 'storage', liveness: 'dead', error: 'silent', replicas: 1}],
	shards: [{id: 1, first: 0, last: 1023, term: 3, leader: 'storage-1', replicas: ['storage-1', 'storage-2', 'storage-3'], lags: {'storage-2': 1200}}]}`

func (v visit) cluster() {
	v.see("dd", "4 of 4")
	v.see("[aria-label=Processes] .good", "ready")
	v.checkPage("cluster")
	v.eval(`{ const real = fetch; fetch = async (url, o) => url === '/v1/cluster' ? Response.json(%s) : real(url, o) }`, troubled)
	v.see(".badge", "storage-2, 1,200 behind")
	v.see(".note.warn", markup)
	v.checkPage("troubled")
}

func (v visit) run(sql string) {
	v.write("textarea", sql)
	v.press("Ctrl+Enter")
}

func (v visit) statements() {
	v.use("a", "SQL")
	v.write("textarea:focus", "SELECT * FROM ord")
	v.see("[role=option]", "orders")
	v.checkPage("completion")
	v.press("Tab")
	v.press("Ctrl+Enter")
	v.see("h2", "120 rows")

	v.run("-- Where do we sell?\nSELECT city, count(*) AS \"<u>x</u>\", sum(total) AS revenue\n" +
		"FROM orders JOIN cities c ON c.id = city_id\nWHERE city <> '<u>y</u>' GROUP BY city ORDER BY 3 DESC;")
	v.see("td", markup)
	v.checkPage("table")
	v.use("button", "Chart")
	v.see("rect", markup)
	v.checkPage("bars")
	v.use("button", "Run and explain")
	v.see(".plan details details", "<u>y</u>")
	v.checkPage("plan")
	v.run("SELECT placed, sum(total) FROM orders GROUP BY 1")
	v.see("h2", "31 rows")
	v.use("button", "Chart")
	v.see("circle", "2026-01-31")
	v.checkPage("line")

	v.write("textarea", "SELECT 1; DROP TABLE orders")
	v.use("button", "Explain")
	v.see("[role=alert]", "a single statement")
	v.run("SELECT '😀',\n  nope FROM orders")
	v.see("mark", "nope")
	v.run("SELECT '<u>x</u>'::int")
	v.see("[role=alert]", markup)
	v.checkPage("error")
	v.run("SELECT pg_sleep(600)")
	v.use("button", "Cancel")
	v.see(".note", "Canceled")
	v.use("button", "History")
	v.use("dialog button", "SELECT * FROM orders")
	v.see(".editor pre", "SELECT * FROM orders")
}

func (v visit) collections() {
	v.use("a", "Collections")
	v.see("td", markup)
	v.checkPage("keyless")
	v.use("a", "carts")
	v.see("td", "apples")
	v.use("a", "orders")
	v.see("footer", "Page 1, 50 documents") // until then the buttons belong to carts
	v.use("button", "Next")
	v.see("footer", "Page 2")
	v.press("Enter")
	v.see("footer", "Page 3, 20 documents")
	v.use("a", "users")
	v.see("td", "9007199254740993")
	v.checkPage("collections")

	v.use("td button", "ada")
	v.with("textarea:focus", "Ada", "e.value = e.value.replace('Ada', 'Lovelace')")
	v.checkPage("document")
	v.press("Ctrl+Enter")
	v.see("td", "Lovelace")
	v.see("td", "9007199254740993")

	v.use("td button", "ada")
	v.see("textarea", "Lovelace")
	check(v.t, v.exec("UPSERT INTO users { id: 'ada', name: 'Countess' }"))
	v.use("button", "Save")
	v.see("[role=alert]", "changed since you opened it")
	v.press("Escape")

	v.use("td button", markup)
	v.use("dialog[open] button", "Delete…")
	v.use("dialog + dialog button", "Delete")
	v.see("footer", "1 document")
	v.use("button", "New")
	v.write("textarea:focus", `{"id": "eve"}`)
	v.press("Ctrl+Enter")
	v.see("td", "eve")
}

const metrics = `
CREATE TIMESERIES cpu (time timestamptz, host text TAG, usage float8, "<u>x</u>" int8) WITH (retention = '30 days');
INSERT INTO cpu SELECT now() - n * interval '1 minute', 'web-' || n % 3, 50 + 30 * sin(n / 6.0), 777 FROM generate_series(1, 50) n;
CREATE TIMESERIES "old <u>x</u>" ("<u>x</u>" timestamptz, "a""b" float8);
INSERT INTO "old <u>x</u>" VALUES ('2020-01-01', 1), ('2020-03-01', 4242)`

// choose selects an option of a list.
func (v visit) choose(label string, option int) {
	v.with("select[aria-label='"+label+"']", "", fmt.Sprintf("e.selectedIndex = %d; e.dispatchEvent(new Event('change'))", option))
}

func (v visit) series() {
	v.use("a", "Time series")
	v.see(".empty", "CREATE TIMESERIES")
	for sql := range strings.SplitSeq(metrics, ";") {
		check(v.t, v.exec(sql))
	}
	v.use("nav a", "SQL")
	v.see("textarea", "")
	v.use("a", "Time series")
	v.see("td", "30 days")
	v.see("[aria-label='usage by time'] circle", "")
	v.checkPage("series")
	v.choose("Field", 1)
	v.see("circle", ": 777")
	v.use("td a", markup)
	v.see("h2", markup)
	v.see(".empty", "no values in this time range")
	v.choose("Time range", 4)
	v.see("circle", ": 4242")
	v.checkPage("series-markup")
}

const library = `
CREATE EXTENSION IF NOT EXISTS vector;
CREATE TABLE books (id int PRIMARY KEY, title text, shelf text, embedding vector(2));
INSERT INTO books VALUES (1, 'Consensus in distributed databases', 'a', '[1,0]'), (2, 'Databases of <u>x</u>', '<u>x</u>', '[0,1]'), (3, 'Gardening', 'b', '[1,1]');
CREATE INDEX "<u>y</u>" ON books USING search (title);
CREATE INDEX books_embedding ON books USING hnsw (embedding vector_l2_ops)`

func (v visit) search() {
	v.use("nav a", "Search")
	v.see(".empty", "USING search")
	for sql := range strings.SplitSeq(library, ";") {
		check(v.t, v.exec(sql))
	}
	v.use("nav a", "SQL")
	v.see("textarea", "")
	v.use("nav a", "Search")
	v.write("[name=text]", "databases")
	v.press("Enter")
	v.see("footer", "2 hits")
	v.write("[name=vector]", "[1, 1")
	v.press("Enter")
	v.see("[role=alert]", "not valid JSON")
	v.write("[name=vector]", "[1, 1]")
	v.press("Enter")
	v.see("[aria-label=Hits] td", "Gardening")
	v.see("[aria-label=Hits] td", markup)
	v.see("[aria-label=Indexes] td", "<u>y</u>")
	v.see("[aria-label=Indexes] .good", "ready")
	v.see("[aria-label='Index memory'] .share", "")
	v.checkPage("search")
	v.write("[name=filter]", `{"shelf": "b"}`)
	v.press("Enter")
	v.see("footer", "1 hit ")
}

func (v visit) activity() {
	check(v.t, v.exec("BEGIN; SET application_name = '<u>x</u>'"))
	pid, ended := v.conn.PgConn().PID(), make(chan error, 1)
	go func() { ended <- v.exec("SELECT pg_sleep(600), '<u>x</u>'") }()
	v.use("a", "Activity")
	v.see("[aria-label=Sessions] code", "pg_sleep(600), '"+markup)
	v.see("[aria-label='Slow statements']", "INSERT INTO cities VALUES ($1")
	v.checkPage("activity")
	v.use(fmt.Sprintf("[aria-label$='of %d']", pid), "Cancel")
	v.see(".badge", "aborted")
	if err := <-ended; !strings.Contains(fmt.Sprint(err), "57014") {
		v.t.Errorf("the statement ended with %v, want 57014", err)
	}
	v.use(fmt.Sprintf("[aria-label='End session %d']", pid), "")
	v.use("dialog button", "End session")
	v.see(".empty", "Nothing is running")
}

// anotherUser checks that a second user sees none of the first user's state.
func (v visit) anotherUser() {
	v.use("[aria-label='Log out']", "")
	v.write("[name=user]", markup)
	v.press("Tab")
	v.write("[name=password]:focus", "sesame")
	v.press("Enter")
	v.use("nav a:first-child", "SQL")
	v.see("textarea:placeholder-shown", "")
	v.see(".account", markup)
}
