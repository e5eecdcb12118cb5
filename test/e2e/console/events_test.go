package console

import "strings"

const eventObjects = `CREATE TABLE readings (at timestamptz NOT NULL DEFAULT now(), id int8 PRIMARY KEY, "<u>x</u>" text, level int);
CREATE CHANGE STREAM "<u>x</u> changes" ON readings;
CREATE CONSUMER GROUP "<u>x</u> readers" ON "<u>x</u> changes" WITH (partitions = 4);
CREATE TOPIC mail;
CREATE SCHEDULE "<u>x</u> job" CRON '1 seconds' AS SELECT ('<u>x</u>' || random())::int;
CREATE MATERIALIZED VIEW "<u>x</u> levels" STREAMING AS SELECT level, count(*) FROM readings GROUP BY level;
CREATE TIMESERIES heat (time timestamptz, room text TAG, degrees float8);
CREATE ALERT "<u>x</u> hot" ON heat WHEN avg(degrees) > 30 OVER '5 minutes' GROUP BY room THEN NOTIFY ops`

func (v visit) events(webhookURL string) {
	v.use("a", "Events")
	v.see(".empty", "CREATE CONSUMER GROUP")
	for sql := range strings.SplitSeq(eventObjects, ";") {
		check(v.t, v.exec(sql))
	}
	check(v.t, v.exec(`CREATE TOPIC outbox`))
	check(v.t, v.exec(`CREATE CONSUMER GROUP "<u>x</u> hook" ON outbox WITH (webhook_url = '`+webhookURL+`')`))
	v.use("a", "SQL")
	v.see("h1", "SQL")
	v.use("a", "Events")
	v.see("[aria-label='Consumer groups'] td", markup+" readers")
	v.see("[aria-label='Streaming views'] td", markup+" levels")
	v.see("[aria-label=Alerts] td", markup+" hot")
	v.see("[aria-label=Webhooks] td", markup+" hook")

	v.use("button", "Follow")
	v.see(".badge", "Following")
	check(v.t, v.exec(`INSERT INTO readings VALUES (now(), 9007199254740993, '<u>x</u>', 1)`))
	v.see("[aria-label='Live tail'] td", `"id":9007199254740993`)
	v.checkPage("tail")
	v.with("[aria-label=Source]", "", "e.value = 'Topic public.mail'; e.dispatchEvent(new Event('change'))")
	v.use("button", "Follow")
	v.see(".badge", "Following")
	check(v.t, v.exec(`PUBLISH TO mail KEY 'ada' 'Hello, <u>x</u>'`))
	v.see("[aria-label='Live tail'] td", "Hello, "+markup)
	check(v.t, v.exec(`DROP TOPIC mail`))
	v.see("[role=alert]", "does not exist")

	v.see("[aria-label=Schedules] .bad", "failed")
	v.eval("scrollTo(0, 0)")
	v.checkPage("events")
	v.use("button", markup+" job")
	v.see("[aria-label=Runs] td", markup)
	v.checkPage("runs")
	v.press("Escape")
	check(v.t, v.exec(`DROP SCHEDULE "<u>x</u> job"`))
}
