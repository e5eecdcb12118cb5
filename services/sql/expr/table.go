package expr

import (
	"nodedb.internal/services/sql/expr/aggregate"
	"nodedb.internal/services/sql/expr/array"
	"nodedb.internal/services/sql/expr/bits"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/datetime"
	"nodedb.internal/services/sql/expr/enum"
	"nodedb.internal/services/sql/expr/extension"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/json"
	"nodedb.internal/services/sql/expr/jsonpath"
	"nodedb.internal/services/sql/expr/number"
	"nodedb.internal/services/sql/expr/regexp"
	"nodedb.internal/services/sql/expr/relevance"
	"nodedb.internal/services/sql/expr/session"
	"nodedb.internal/services/sql/expr/text"
	"nodedb.internal/services/sql/expr/textsearch"
	"nodedb.internal/services/sql/expr/tochar"
	"nodedb.internal/services/sql/expr/uuid"
	"nodedb.internal/services/sql/expr/vector"
)

// pgTypeof is the OID of pg_typeof, whose argument must not be coerced.
const pgTypeof FuncID = 1619

// formatFunc is the OID of format(text, variadic any).
const formatFunc FuncID = 3539

// funcTables returns all function tables. It is assigned in init to avoid an initialization cycle,
// because some functions look up others.
var funcTables func() [][]fn.Def

func init() {
	funcTables = allTables
	fn.Builtin.Name, fn.Builtin.OID = builtinName, builtinOID
}

func allTables() [][]fn.Def {
	return [][]fn.Def{
		compare.Functions, bits.Functions, sendTable, text.Functions, aggregate.Functions, vector.Functions, uuid.Functions, extension.Functions, enum.Functions, windowTable, datetime.Functions, tochar.Functions, castFuncTable,
		number.Functions, array.Functions, regexp.Functions, json.Functions, jsonpath.Functions, session.Functions, relevance.Functions, objectTable,
		textsearch.Functions,
	}
}

// isBtree reports whether the function compares in btree order.
func isBtree(f *Overload) bool {
	_, ok := f.impl.(compare.Func)
	return ok
}
