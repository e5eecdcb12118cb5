package expr

import (
	"nodedb.internal/services/expr/aggregate"
	"nodedb.internal/services/expr/array"
	"nodedb.internal/services/expr/bits"
	"nodedb.internal/services/expr/compare"
	"nodedb.internal/services/expr/datetime"
	"nodedb.internal/services/expr/enum"
	"nodedb.internal/services/expr/extension"
	"nodedb.internal/services/expr/fn"
	"nodedb.internal/services/expr/json"
	"nodedb.internal/services/expr/jsonpath"
	"nodedb.internal/services/expr/number"
	"nodedb.internal/services/expr/regexp"
	"nodedb.internal/services/expr/session"
	"nodedb.internal/services/expr/text"
	"nodedb.internal/services/expr/tochar"
	"nodedb.internal/services/expr/uuid"
	"nodedb.internal/services/expr/vector"
)

// pgTypeof is the OID of pg_typeof, which wants its argument as it stands.
const pgTypeof FuncID = 1619

// formatFunc is the OID of format(text, variadic any).
const formatFunc FuncID = 3539

// funcTables lists the tables of the catalogue. It is set before use, as some
// functions look others up.
var funcTables func() [][]fn.Def

func init() {
	funcTables = allTables
	fn.Builtin.Name, fn.Builtin.OID = builtinName, builtinOID
}

func allTables() [][]fn.Def {
	return [][]fn.Def{
		compare.Functions, bits.Functions, sendTable, text.Functions, aggregate.Functions, vector.Functions, uuid.Functions, extension.Functions, enum.Functions, windowTable, datetime.Functions, tochar.Functions, castFuncTable,
		number.Functions, array.Functions, regexp.Functions, json.Functions, jsonpath.Functions, session.Functions, objectTable,
	}
}

// isBtree reports whether the function compares in btree order.
func isBtree(f *Overload) bool {
	_, ok := f.impl.(compare.Func)
	return ok
}
