package fakegateway

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

func (g *Gateway) runStatement(ctx context.Context, st *state, req *rpcclient.GatewayRequest, word, rest string,
	sink rpcclient.Sink, res *rpcclient.Result) error {
	res.Tag = word
	act := func(a rpcclient.SessionAction) { res.Session = append(res.Session, a) }
	switch word {
	case "":
		res.Empty = true
	case "BEGIN":
		st.status, st.implicit = rpcclient.Open, false
	case "SAVEPOINT", "RELEASE":
	case "COMMIT", "ROLLBACK":
		if strings.HasPrefix(rest, "TO ") {
			st.status = rpcclient.Open
			break
		}
		if st.status == rpcclient.Failed {
			res.Tag = "ROLLBACK"
		}
		st.status, st.implicit = rpcclient.Idle, false
	case "VALUES":
		return g.sendValues(req, rest, sink, res)
	case "ROWS":
		n, _ := strconv.Atoi(rest)
		return g.sendRows(n, sink, res)
	case "FAILAFTER":
		n, _ := strconv.Atoi(rest)
		if err := g.sendRows(n, sink, res); err != nil {
			return err
		}
		return dberr.New(dberr.DivisionByZero, "division by zero")
	case "SLEEPAFTER":
		n, _ := strconv.Atoi(rest)
		if err := g.sendRows(n, sink, res); err != nil {
			return err
		}
		return g.sleep(ctx, st)
	case "SLEEP":
		return g.sleep(ctx, st)
	case "FAIL":
		return dberr.New(dberr.Parse(rest), "failed as asked").At(1)
	case "TAG":
		res.Tag = rest
	case "NOTICE":
		res.Notices = []rpcclient.Notice{{Severity: "NOTICE", Message: rest}}
	case "SET":
		name, v, _ := strings.Cut(rest, " TO ")
		name = strings.ReplaceAll(name, `"`, "")
		if name == "nonsense" {
			return dberr.New(dberr.UndefinedObject, "unrecognized configuration parameter %q", name)
		}
		res.Settings = map[string]string{name: strings.Trim(v, "'")}
	case "RESET":
		res.Unset = []string{rest}
	case "COPY":
		if strings.HasPrefix(rest, "IN") {
			st.copying = true
			res.CopyIn = &rpcclient.CopyIn{Columns: 2}
			return nil
		}
		n, _ := strconv.Atoi(strings.TrimPrefix(rest, "OUT "))
		if err := sink.CopyOut(2, false); err != nil {
			return err
		}
		for i := range n {
			if err := sink.CopyOutData(fmt.Appendf([]byte{0, 0, 0, byte(len(strconv.Itoa(i)) + 5)}, "%d\trow\n", i)); err != nil {
				return err
			}
		}
		res.Tag = fmt.Sprintf("COPY %d", n)
	case "PREPARE":
		name, sql, _ := strings.Cut(rest, " AS ")
		act(rpcclient.SessionAction{Prepare: &rpcclient.PreparedStatement{Name: name, SQL: sql}})
	case "DEALLOCATE":
		act(rpcclient.SessionAction{Deallocate: rest})
		if rest == "ALL" {
			res.Session[0] = rpcclient.SessionAction{DeallocateAll: true}
		}
	case "DECLARE":
		res.Tag = "DECLARE CURSOR"
		name, sql, _ := strings.Cut(rest, " FOR ")
		name, hold := strings.CutSuffix(name, " HOLD")
		name, _ = strings.CutSuffix(name, " BINARY")
		if !hold && st.status == rpcclient.Idle {
			return dberr.New(dberr.NoActiveTransaction, "DECLARE CURSOR can only be used in transaction blocks")
		}
		act(rpcclient.SessionAction{Declare: &rpcclient.Cursor{Name: name, SQL: sql, Hold: hold}})
	case "FETCH", "MOVE":
		count, name, _ := strings.Cut(rest, " ")
		n := int64(-1)
		if count != "ALL" {
			n, _ = strconv.ParseInt(count, 10, 64)
		}
		act(rpcclient.SessionAction{Fetch: &rpcclient.Fetch{Name: name, Count: n, Move: word == "MOVE"}})
	case "CLOSE":
		act(rpcclient.SessionAction{CloseCursor: rest})
		if rest == "ALL" {
			res.Session[0] = rpcclient.SessionAction{CloseAll: true}
		}
		res.Tag = "CLOSE CURSOR"
	case "PANIC":
		panic("as asked")
	default:
		return dberr.New(dberr.SyntaxError, "syntax error at or near %q", word).At(1)
	}
	return nil
}

func (g *Gateway) sleep(ctx context.Context, st *state) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	g.mu.Lock()
	st.cancel[&cancel] = struct{}{}
	g.mu.Unlock()
	g.logCall("asleep")
	<-ctx.Done()
	g.mu.Lock()
	delete(st.cancel, &cancel)
	g.mu.Unlock()
	g.logCall("awake")
	switch cause := context.Cause(ctx); {
	case errors.Is(cause, errCanceled):
		return errCanceled
	case errors.Is(cause, rpcclient.ErrEnough):
		return nil
	}
	return dberr.New(dberr.QueryCanceled, "canceled: %v", ctx.Err())
}

func (g *Gateway) sendValues(req *rpcclient.GatewayRequest, rest string, sink rpcclient.Sink, res *rpcclient.Result) error {
	ps := make([]value.Type, len(req.Params))
	for i, p := range req.Params {
		ps[i] = p.Type()
		if p.IsNull() {
			ps[i] = paramTypes("$1", []uint32{elementOrZero(req.ParamTypes, i)})[0]
		}
	}
	cols := valueColumns(rest, ps)
	if err := sink.Columns(cols); err != nil {
		return err
	}
	types := make([]value.Type, len(cols))
	row := make([]value.Value, len(cols))
	for i, s := range parseList(rest) {
		types[i] = cols[i].Type
		switch {
		case strings.HasPrefix(s, "$"):
			n, _ := strconv.Atoi(s[1:])
			if n < 1 || n > len(req.Params) {
				return dberr.New(dberr.SyntaxError, "there is no parameter %s", s)
			}
			row[i] = req.Params[n-1]
		case s == "NULL":
		case strings.HasPrefix(s, "'"):
			row[i] = value.NewText(strings.Trim(s, "'"))
		default:
			n, err := strconv.ParseInt(s, 10, 32)
			if err != nil {
				return dberr.New(dberr.InvalidTextRepresentation, "invalid input syntax for type integer: %q", s)
			}
			row[i] = value.NewInt(value.Int4, n)
		}
	}
	b := value.NewBatch(types, 1)
	b.AppendRow(row)
	res.Tag = "SELECT 1"
	return g.sendBatch(sink, b)
}

func elementOrZero(s []uint32, i int) uint32 {
	if i < len(s) {
		return s[i]
	}
	return 0
}

func (g *Gateway) sendRows(n int, sink rpcclient.Sink, res *rpcclient.Result) error {
	cols := g.rowColumns()
	if err := sink.Columns(cols); err != nil {
		return err
	}
	size := g.BatchRows
	if size == 0 {
		size = 100
	}
	b := value.NewBatch([]value.Type{cols[0].Type, cols[1].Type}, size)
	for i := 0; i < n; {
		for c := range b.Cols {
			b.Cols[c].Reset(cols[c].Type)
		}
		b.N = 0
		for ; i < n && b.N < size; i++ {
			b.AppendRow([]value.Value{value.NewInt(cols[0].Type.Kind, int64(i)), value.NewText("row " + strconv.Itoa(i))})
		}
		if err := g.sendBatch(sink, b); err != nil {
			if errors.Is(err, rpcclient.ErrEnough) {
				g.logCall("enough")
				break
			}
			return err
		}
	}
	res.Tag = fmt.Sprintf("SELECT %d", n)
	return nil
}

func (g *Gateway) sendBatch(sink rpcclient.Sink, b *value.Batch) error {
	n := b.N
	err := sink.Batch(b)
	if err == nil {
		g.mu.Lock()
		g.produced += n
		g.mu.Unlock()
	}
	return err
}
