package operation

import (
	"fmt"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/sql/value"
)

// maxConditions limits the fields of a filter.
const maxConditions = 64

// comparisons maps the operators of a filter to SQL. The first argument is the field, and the second
// is the parameter.
var comparisons = map[string]string{
	"eq": "%s = %s", "ne": "%s IS DISTINCT FROM %s", "lt": "%s < %s", "lte": "%s <= %s", "gt": "%s > %s", "gte": "%s >= %s",
	"in": "%s = ANY (%s)", "contains": "%s @> %s",
}

// filterSQL translates a filter into conditions that must all hold. A filter is a JSON object that
// maps each column to a value that it must equal, or to an object of operators and their operands:
//
//	{"lang": "en", "year": {"gte": 2020, "lt": 2024}, "deleted_at": null}
func (s *Statement) filterSQL(filter string) (conditions []string, err error) {
	if filter == "" {
		return nil, nil
	}
	parsed, err := value.ParseJSON(filter)
	if err != nil {
		return nil, err
	}
	fields := value.JSONRoot(parsed)
	if fields.Kind() != value.NodeObject || fields.Len() > maxConditions {
		return nil, invalidParameterError("a filter must be a JSON object with at most %d fields", maxConditions)
	}
	for i := range fields.Len() {
		column, err := s.columnNamed(fields.Key(i))
		if err != nil {
			return nil, err
		}
		field, operators := sql.QuoteName(column.Name), fields.Val(i)
		if operators.Kind() != value.NodeObject {
			conditions = append(conditions, s.comparisonSQL(field, "eq", operators))
			continue
		}
		if operators.Len() == 0 {
			return nil, invalidParameterError("the filter has no operator for \"%.200s\"", fields.Key(i))
		}
		for j := range operators.Len() {
			name, operand := operators.Key(j), operators.Val(j)
			switch {
			case comparisons[name] == "":
				return nil, invalidParameterError("unknown filter operator \"%.200s\": use eq, ne, lt, lte, gt, gte, in or contains", name)
			case name == "in" && operand.Kind() != value.NodeArray:
				return nil, invalidParameterError("the filter operator \"in\" needs an array")
			}
			conditions = append(conditions, s.comparisonSQL(field, name, operand))
		}
	}
	return conditions, nil
}

func (s *Statement) comparisonSQL(field, operator string, operand value.Node) string {
	switch isNull := operand.Kind() == value.NodeNull; {
	case isNull && operator == "eq":
		return field + " IS NULL"
	case isNull && operator == "ne":
		return field + " IS NOT NULL"
	}
	return fmt.Sprintf(comparisons[operator], field, s.addParam(operand))
}
