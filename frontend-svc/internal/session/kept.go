package session

import "nodedb.internal/services/rpc/rpcclient"

// describeKept describes the session's prepared statements and portals for the gateway. As in PostgreSQL,
// the unnamed statement is not shown.
func (s *Session) describeKept() *rpcclient.SessionObjects {
	k := &rpcclient.SessionObjects{}
	for name, st := range s.statements {
		if name == "" {
			continue
		}
		types := st.prepared.ParamTypes
		if st.desc != nil {
			types = nil
			for _, t := range st.desc.Params {
				types = append(types, t.OID())
			}
		}
		k.Statements = append(k.Statements, rpcclient.StatementInfo{
			Name: name, Text: st.text, Params: types, FromSQL: st.prepared.FromSQL, Since: st.since.UnixMicro(), Runs: st.runs,
		})
	}
	for name, p := range s.portals {
		k.Cursors = append(k.Cursors, rpcclient.CursorInfo{
			Name: name, Text: p.text, Hold: p.cursor != nil && p.cursor.Hold, Binary: p.binary, Since: p.made.UnixMicro(),
		})
	}
	return k
}
