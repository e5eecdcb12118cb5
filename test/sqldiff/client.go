package sqldiff

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"
)

// Mode selects the protocol with which statements are sent.
type Mode int

const (
	Simple   Mode = iota // Query messages
	Text                 // extended protocol, text results, portals read in steps
	Binary               // extended protocol, binary parameters and results
	numModes = iota
)

func (m Mode) String() string { return [...]string{"simple", "text", "binary"}[m] }

// step is the number of rows that mode Text fetches from a portal at a time.
const step = 10

// statementTimeout is how long to wait for a server's response.
const statementTimeout = 20 * time.Second

// Client is a connection to one of the two servers.
type Client struct {
	dsn      string
	conn     net.Conn
	f        *pgproto3.Frontend
	tx       byte
	types    *pgtype.Map
	settings map[string]string
}

// Dial connects to a server. settings are sent as parameters of the startup message.
func Dial(ctx context.Context, dsn string, settings map[string]string) (*Client, error) {
	c := &Client{dsn: dsn, types: pgtype.NewMap(), settings: settings}
	return c, c.connect(ctx)
}

func (c *Client) connect(ctx context.Context) error {
	cfg, err := pgconn.ParseConfig(c.dsn)
	if err != nil {
		return err
	}
	for k, v := range c.settings {
		cfg.RuntimeParams[k] = v
	}
	pc, err := pgconn.ConnectConfig(ctx, cfg)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	if err := pc.SyncConn(ctx); err != nil { // after a slow write pgx reads in the background
		return fmt.Errorf("connect: %w", err)
	}
	h, err := pc.Hijack()
	if err != nil {
		return err
	}
	c.conn, c.f, c.tx = h.Conn, h.Frontend, 'I'
	return nil
}

// Close closes the connection.
func (c *Client) Close() {
	if c.conn != nil {
		c.f.Send(&pgproto3.Terminate{})
		c.f.Flush()
		c.conn.Close()
	}
}

// Run executes one statement and returns the answer. If the connection breaks, it reconnects.
func (c *Client) Run(ctx context.Context, s *Statement, m Mode) *Outcome {
	o := &Outcome{}
	c.conn.SetDeadline(time.Now().Add(statementTimeout))
	if m == Simple {
		c.f.Send(&pgproto3.Query{String: s.SQL})
	} else if err := c.sendExtended(s, m); err != nil {
		o.Lost = err
		return o
	}
	if err := c.f.Flush(); err != nil {
		o.Lost = err
	} else {
		o.Lost = c.receiveUntilReady(o, s, m)
	}
	if o.Lost != nil {
		c.conn.Close()
		if err := c.connect(ctx); err != nil {
			o.Lost = fmt.Errorf("%w; again: %w", o.Lost, err)
		}
	}
	return o
}

// exec runs SQL without parameters in the simple protocol.
func (c *Client) exec(ctx context.Context, sql string) *Outcome {
	return c.Run(ctx, &Statement{SQL: sql}, Simple)
}

func (c *Client) sendExtended(s *Statement, m Mode) error {
	parse := &pgproto3.Parse{Query: s.SQL}
	bind := &pgproto3.Bind{}
	if m == Binary {
		bind.ResultFormatCodes = []int16{1}
	}
	for _, p := range s.Params {
		oid := uint32(0)
		if t, ok := c.types.TypeForName(p.Type); ok {
			oid = t.OID
		} else if p.Type != "" {
			return fmt.Errorf("parameter type %q is unknown", p.Type)
		}
		parse.ParameterOIDs = append(parse.ParameterOIDs, oid)
		format, v, err := c.encodeParameter(p, oid, m)
		if err != nil {
			return err
		}
		bind.ParameterFormatCodes = append(bind.ParameterFormatCodes, format)
		bind.Parameters = append(bind.Parameters, v)
	}
	c.f.Send(parse)
	c.f.Send(&pgproto3.Describe{ObjectType: 'S'})
	c.f.Send(bind)
	c.f.Send(&pgproto3.Describe{ObjectType: 'P'})
	c.sendExecute(s, m)
	if fetchesInSteps(s, m) || s.CopyIn != nil {
		c.f.Send(&pgproto3.Flush{})
	} else {
		c.f.Send(&pgproto3.Sync{})
	}
	return nil
}

// fetchesInSteps reports whether the rows of s are fetched in steps. Sync must then be delayed, because it
// would close the portal.
func fetchesInSteps(s *Statement, m Mode) bool {
	return m == Text && rows.MatchString(s.SQL)
}

var rows = regexp.MustCompile(`(?i)^\W*(SELECT|VALUES|WITH|TABLE)\b|\bRETURNING\b`)

func (c *Client) sendExecute(s *Statement, m Mode) {
	e := &pgproto3.Execute{}
	if fetchesInSteps(s, m) {
		e.MaxRows = step
	}
	c.f.Send(e)
}

// encodeParameter returns the format code and the bytes with which p is sent.
func (c *Client) encodeParameter(p Param, oid uint32, m Mode) (int16, []byte, error) {
	if p.Null {
		return 0, nil, nil
	}
	if m != Binary || oid == 0 {
		return 0, []byte(p.Text), nil
	}
	t, _ := c.types.TypeForOID(oid)
	v, err := t.Codec.DecodeValue(c.types, oid, pgtype.TextFormatCode, []byte(p.Text))
	if err != nil {
		return 0, []byte(p.Text), nil // let the server report the invalid value
	}
	b, err := c.types.Encode(oid, pgtype.BinaryFormatCode, v, nil)
	if err != nil {
		return 0, nil, fmt.Errorf("parameter %q as %s: %w", p.Text, p.Type, err)
	}
	return 1, b, nil
}

// receiveUntilReady reads messages until ReadyForQuery arrives.
func (c *Client) receiveUntilReady(o *Outcome, s *Statement, m Mode) error {
	synced := m == Simple || !fetchesInSteps(s, m) && s.CopyIn == nil
	var r Result
	open := false // r holds a partial result
	sync := func() error {
		if synced {
			return nil
		}
		synced = true
		c.f.Send(&pgproto3.Sync{})
		return c.f.Flush()
	}
	done := func(tag string) {
		r.Tag = tag
		o.Results = append(o.Results, r)
		r, open = Result{}, false
	}
	for {
		msg, err := c.f.Receive()
		if err != nil {
			return err
		}
		switch msg := msg.(type) {
		case *pgproto3.ParameterDescription:
			o.Params = append([]uint32(nil), msg.ParameterOIDs...)
		case *pgproto3.RowDescription:
			r.Fields, open = convertFields(msg), true
		case *pgproto3.DataRow:
			r.Rows, open = append(r.Rows, copyRow(msg)), true
		case *pgproto3.CommandComplete:
			done(string(msg.CommandTag))
			err = sync()
		case *pgproto3.EmptyQueryResponse:
			done("(empty)")
			err = sync()
		case *pgproto3.PortalSuspended:
			c.sendExecute(s, m)
			c.f.Send(&pgproto3.Flush{})
			err = c.f.Flush()
		case *pgproto3.CopyInResponse:
			// In the extended protocol, the response to CopyDone is sent only after Sync.
			err = c.copyIn(s.CopyIn, !synced)
			synced = true
		case *pgproto3.CopyOutResponse:
			open = true
		case *pgproto3.CopyData:
			r.Copy = append(r.Copy, msg.Data...)
		case *pgproto3.NoticeResponse:
			o.Notices = append(o.Notices, convertMessage((*pgproto3.ErrorResponse)(msg)))
		case *pgproto3.ErrorResponse:
			e := convertMessage(msg)
			o.Err = &e
			if open {
				o.Results = append(o.Results, r)
				r, open = Result{}, false
			}
			if e.Severity == "FATAL" {
				return fmt.Errorf("fatal: %s", e.Text)
			}
			err = sync()
		case *pgproto3.ReadyForQuery:
			o.TxStatus, c.tx = msg.TxStatus, msg.TxStatus
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (c *Client) copyIn(data []byte, sync bool) error {
	if data == nil {
		c.f.Send(&pgproto3.CopyFail{Message: "no data in the script"})
	} else {
		c.f.Send(&pgproto3.CopyData{Data: data})
		c.f.Send(&pgproto3.CopyDone{})
	}
	if sync {
		c.f.Send(&pgproto3.Sync{})
	}
	return c.f.Flush()
}

func convertFields(m *pgproto3.RowDescription) []Field {
	out := make([]Field, len(m.Fields))
	for i, f := range m.Fields {
		out[i] = Field{
			Name: string(f.Name), Type: f.DataTypeOID, Typmod: f.TypeModifier, Size: f.DataTypeSize,
			Format: f.Format, Table: f.TableOID != 0, Attr: f.TableAttributeNumber,
		}
		if f.DataTypeOID >= userTypes {
			out[i].Type = userTypes
		}
	}
	return out
}

func copyRow(m *pgproto3.DataRow) [][]byte {
	out := make([][]byte, len(m.Values))
	for i, v := range m.Values {
		if v != nil {
			out[i] = append([]byte{}, v...)
		}
	}
	return out
}

func convertMessage(m *pgproto3.ErrorResponse) Message {
	return Message{
		Severity: strings.ToUpper(m.Severity), Code: m.Code, Text: m.Message, Detail: m.Detail, Hint: m.Hint,
		Position: m.Position, Schema: m.SchemaName, Table: m.TableName, Column: m.ColumnName, Constraint: m.ConstraintName,
	}
}
