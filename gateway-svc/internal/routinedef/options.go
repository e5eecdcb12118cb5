package routinedef

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// These are PostgreSQL's defaults for COST and ROWS.
const (
	defaultCost = 100
	defaultRows = 1000
)

// procedureOptions lists the attributes that a procedure can have.
var procedureOptions = []string{"as", "language", "security", "set", "transform"}

func findOption(options []ast.RoutineOption, name string) *ast.RoutineOption {
	if i := slices.IndexFunc(options, func(o ast.RoutineOption) bool { return o.Name == name }); i >= 0 {
		return &options[i]
	}
	return nil
}

// checkOptions rejects attributes that are repeated, or that the kind of routine cannot have.
func checkOptions(b Binder, r *catalog.Routine, options []ast.RoutineOption) error {
	seen := map[string]bool{}
	for _, o := range options {
		switch {
		case r.Kind == catalog.Procedure && !slices.Contains(procedureOptions, o.Name):
			return invalidDefinition("invalid attribute in procedure definition").At(b.PositionOf(o.Pos()))
		case seen[o.Name]:
			return dberr.New(dberr.SyntaxError, "conflicting or redundant options").At(b.PositionOf(o.Pos()))
		}
		seen[o.Name] = o.Name != "set"
	}
	return nil
}

// Alter applies attributes to r, which must not be shared. It ignores the language and the body.
func Alter(b Binder, r *catalog.Routine, options []ast.RoutineOption) error {
	err := checkOptions(b, r, options)
	for i := 0; i < len(options) && err == nil; i++ {
		switch o := &options[i]; o.Name {
		case "volatility":
			r.Volatility = catalog.Volatility(o.Text[:1])
		case "strict":
			r.Strict = o.On
		case "security":
			r.SecurityDefiner = o.On
		case "leakproof":
			r.Leakproof = o.On
		case "parallel":
			r.Parallel, err = parallelMode(o.Text, dberr.SyntaxError)
		case "cost":
			r.Cost, err = positiveNumber(o)
		case "rows":
			if r.Rows, err = positiveNumber(o); err == nil && !r.ReturnsSet {
				err = dberr.New(dberr.InvalidParameterValue, "ROWS is not applicable when function does not return a set")
			}
		case "set":
			err = applySet(b, r, o.Set)
		case "window", "support", "transform":
			err = dberr.New(dberr.FeatureNotSupported, "the attribute %s is not supported", strings.ToUpper(o.Name)).At(b.PositionOf(o.Pos()))
		}
	}
	return err
}

func parallelMode(word string, code dberr.Code) (string, error) {
	if word != "safe" && word != "restricted" && word != "unsafe" {
		return "", dberr.New(code, "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE")
	}
	return word[:1], nil
}

func positiveNumber(o *ast.RoutineOption) (float32, error) {
	n, err := strconv.ParseFloat(o.Text, 32)
	if err != nil || float32(n) <= 0 {
		return 0, dberr.New(dberr.InvalidParameterValue, "%s must be positive", strings.ToUpper(o.Name))
	}
	return float32(n), nil
}

// maxSettings limits the SET clauses of a routine, each of which is applied on every call.
const maxSettings = 100

// applySet applies a SET or RESET clause.
func applySet(b Binder, r *catalog.Routine, set *ast.SetVar) error {
	if set.Name == "" {
		r.Settings = nil
		return nil
	}
	setting, err := b.ResolveSetting(set)
	switch at := slices.IndexFunc(r.Settings, func(s catalog.Setting) bool { return s.Name == setting.Name }); {
	case err != nil:
		return err
	case set.Default && at >= 0:
		r.Settings = slices.Delete(r.Settings, at, at+1)
	case set.Default:
	case at >= 0:
		r.Settings[at] = setting
	case len(r.Settings) == maxSettings:
		return dberr.New(dberr.ProgramLimitExceeded, "a routine can have at most %d SET clauses", maxSettings)
	default:
		r.Settings = append(r.Settings, setting)
	}
	return nil
}
