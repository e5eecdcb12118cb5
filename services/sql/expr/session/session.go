package session

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/product"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
)

func currentUser(c *fn.Ctx) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("current_user")
	}
	return fn.Name(c.Session.User()), nil
}

func sessionUser(c *fn.Ctx) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("session_user")
	}
	return fn.Name(c.Session.SessionUser()), nil
}

func currentDatabase(c *fn.Ctx) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("current_database()")
	}
	return fn.Name(c.Session.Database()), nil
}

func currentSetting(c *fn.Ctx, args []value.Value) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("current_setting()")
	}
	if s, ok := c.Session.Setting(args[0].Str()); ok {
		return value.NewText(s), nil
	}
	if len(args) > 1 && args[1].Bool() {
		return null, nil
	}
	return null, dberr.New(dberr.UndefinedObject, "unrecognized configuration parameter \"%s\"", args[0].Str())
}

// setConfig implements set_config(name, value, local). A NULL value is treated as an empty string.
func setConfig(c *fn.Ctx, args []value.Value) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("set_config()")
	}
	if args[0].IsNull() {
		return null, dberr.New(dberr.NullValueNotAllowed, "SET requires parameter name")
	}
	name := args[0].Str()
	if err := c.Session.SetSetting(name, args[1].Str(), args[2].IsTrue()); err != nil {
		return null, err
	}
	s, _ := c.Session.Setting(name)
	return value.NewText(s), nil
}

func version(c *fn.Ctx) (value.Value, error) {
	v := "15.0 (NodeDB)"
	if c.Session != nil {
		if s, ok := c.Session.Setting("server_version"); ok {
			v = s
		}
	}
	return value.NewText(fmt.Sprintf("PostgreSQL %s on %s-%s, compiled by %s, %d-bit, NodeDB %s",
		v, runtime.GOARCH, runtime.GOOS, runtime.Version(), strconv.IntSize, product.Version)), nil
}

func backendPID(c *fn.Ctx) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("pg_backend_pid()")
	}
	return fn.Int4(int(c.Session.BackendPID())), nil
}

func transactionID(c *fn.Ctx) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("txid_current()")
	}
	return value.NewInt(value.Int8, c.Session.TransactionID()), nil
}

func currentQuery(c *fn.Ctx) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("current_query()")
	}
	return value.NewText(c.Session.Query()), nil
}

func encodingName(*fn.Ctx) (value.Value, error) { return fn.Name("UTF8"), nil }

func clientEncoding(c *fn.Ctx) (value.Value, error) {
	if c.Session != nil {
		if v, ok := c.Session.Setting("client_encoding"); ok {
			return fn.Name(v), nil
		}
	}
	return fn.Name("UTF8"), nil
}

// utf8Encoding is PostgreSQL's encoding ID for UTF8.
const utf8Encoding = 6

func encodingToChar(n value.Value) value.Value {
	switch n.Int() {
	case 0:
		return fn.Name("SQL_ASCII")
	case utf8Encoding:
		return fn.Name("UTF8")
	}
	return fn.Name("")
}

func charToEncoding(name value.Value) value.Value {
	switch strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(name.Str())) {
	case "utf8", "unicode":
		return fn.Int4(utf8Encoding)
	case "sqlascii":
		return fn.Int4(0)
	}
	return fn.Int4(-1)
}

func encodingMaxLength(_ *fn.Ctx, n value.Value) (value.Value, error) {
	if n.Int() == utf8Encoding {
		return fn.Int4(4), nil
	}
	return null, nil
}

func returnNull0(*fn.Ctx) (value.Value, error)               { return null, nil }
func returnNull1(*fn.Ctx, value.Value) (value.Value, error)  { return null, nil }
func returnFalse0(*fn.Ctx) (value.Value, error)              { return falseVal, nil }
func returnFalse1(*fn.Ctx, value.Value) (value.Value, error) { return falseVal, nil }
func emptyText(value.Value) value.Value                      { return value.NewText("") }
func noRows(*fn.Ctx, []value.Value) (fn.Rows, error)         { return &fn.Values{}, nil }
func statZero(value.Value) value.Value                       { return value.NewInt(value.Int8, 0) }
func alwaysVisible(value.Value) value.Value                  { return trueVal }
func noPIDs(value.Value) value.Value                         { return value.NewArray(value.Of(value.Int4), nil) }

// started is the start time that pg_postmaster_start_time reports.
var started = time.Now()

func startTime(*fn.Ctx) (value.Value, error) { return value.FromTime(value.Timestamptz, started) }

// maxSleep is the maximum duration of pg_sleep.
const maxSleep = 24 * time.Hour

func sleepDuration(c *fn.Ctx, d time.Duration) (value.Value, error) {
	ctx := c.Context
	if ctx == nil {
		ctx = context.Background()
	}
	if d > 0 {
		t := time.NewTimer(min(d, maxSleep))
		defer t.Stop()
		select {
		case <-t.C:
		case <-ctx.Done():
			return null, dberr.Wrap(ctx.Err(), dberr.QueryCanceled, "canceling statement due to user request")
		}
	}
	return value.NewInt(value.Void, 0), nil
}

func sleep(c *fn.Ctx, s value.Value) (value.Value, error) {
	f := min(max(s.Float(), 0), maxSleep.Seconds())
	return sleepDuration(c, time.Duration(f*float64(time.Second)))
}

func sleepFor(c *fn.Ctx, iv value.Value) (value.Value, error) {
	months, days, usec := value.IntervalParts(iv)
	total := float64(months)*30*86400 + float64(days)*86400 + float64(usec)/1e6
	return sleep(c, fn.Float8(total))
}

func sleepUntil(c *fn.Ctx, ts value.Value) (value.Value, error) {
	t, ok := value.ToTime(ts)
	if !ok {
		return sleepDuration(c, maxSleep)
	}
	return sleepDuration(c, time.Until(t))
}

func sizePretty(a value.Value) (value.Value, error) {
	return sizePrettyNumeric(value.NumericFromInt64(a.Int()))
}

// sizePrettyNumeric formats a size in the first unit in which it is less than 10240, rounding half
// away from zero.
func sizePrettyNumeric(a value.Value) (value.Value, error) {
	units := []string{"bytes", "kB", "MB", "GB", "TB", "PB"}
	n := value.NumericAbs(a)
	limit := value.NumericFromInt64(10 * 1024)
	sign := ""
	if value.NumericSign(a) < 0 {
		sign = "-"
	}
	unit := 0
	var err error
	for unit < len(units)-1 {
		r, e := value.NumericRound(n, 0)
		if e != nil {
			return null, e
		}
		if unit == 0 {
			r = n
		}
		if value.Compare(r, limit) < 0 {
			n = r
			break
		}
		unit++
		if n, err = numeric.Div(n, value.NumericFromInt64(1024)); err != nil {
			return null, err
		}
	}
	if unit > 0 {
		if n, err = value.NumericRound(n, 0); err != nil {
			return null, err
		}
	}
	return value.NewText(sign + value.TextOf(n, nil) + " " + units[unit]), nil
}

func sizeBytes(a value.Value) (value.Value, error) {
	s := strings.TrimSpace(a.Str())
	bad := dberr.New(dberr.InvalidParameterValue, "invalid size: \"%s\"", a.Str())
	i := 0
	for i < len(s) && strings.IndexByte("+-.0123456789eE", s[i]) >= 0 {
		// An e that is not followed by a digit or a sign starts the unit.
		if (s[i] == 'e' || s[i] == 'E') && (i+1 >= len(s) || strings.IndexByte("+-0123456789", s[i+1]) < 0) {
			break
		}
		i++
	}
	n, err := value.ParseNumeric(s[:i])
	if err != nil || i == 0 {
		return null, bad
	}
	factor := int64(1)
	switch unit := strings.ToLower(strings.TrimSpace(s[i:])); unit {
	case "", "b", "bytes":
	case "kb":
		factor = 1 << 10
	case "mb":
		factor = 1 << 20
	case "gb":
		factor = 1 << 30
	case "tb":
		factor = 1 << 40
	case "pb":
		factor = 1 << 50
	default:
		return null, bad.WithDetail("Invalid size unit: \"%s\".", strings.TrimSpace(s[i:])).
			WithHint("Valid units are \"bytes\", \"B\", \"kB\", \"MB\", \"GB\", \"TB\", and \"PB\".")
	}
	if n, err = numeric.Mul(n, value.NumericFromInt64(factor)); err != nil {
		return null, err
	}
	x, err := value.NumericToInt64(n, "bigint")
	return value.NewInt(value.Int8, x), err
}
