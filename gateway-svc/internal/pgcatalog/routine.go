package pgcatalog

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/routinedef"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/usertype"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

const procOID = 1255 // pg_proc

// languageOIDs has the OIDs in pg_language. An aggregate has no language of its own.
var languageOIDs = map[catalog.Language]int{"": internalLanguage, catalog.SQL: 14, catalog.PLpgSQL: 13563}

// routineSources returns the sources of the rows for user-defined routines, by table name.
func routineSources() map[string]source {
	return map[string]source{
		"pg_proc":        eachRoutine(routineRows),
		"pg_aggregate":   eachRoutine(aggregateRows),
		"pg_description": eachRoutine(routineDescriptions),
		"pg_depend":      routineDependencies,

		"information_schema.routines":                       eachRoutine(infoRoutine),
		"information_schema.parameters":                     eachRoutine(infoParameters),
		"information_schema.routine_privileges":             eachRoutine(infoRoutineGrants),
		"information_schema.role_routine_grants":            eachRoutine(infoRoutineGrants),
		"information_schema.routine_column_usage":           eachRoutine(infoRoutineUsage),
		"information_schema.routine_routine_usage":          eachRoutine(infoRoutineUsage),
		"information_schema.routine_sequence_usage":         eachRoutine(infoRoutineUsage),
		"information_schema.routine_table_usage":            eachRoutine(infoRoutineUsage),
		"information_schema.check_constraint_routine_usage": infoCallers,
		"information_schema.view_routine_usage":             infoCallers,
	}
}

// eachRoutine returns a source that emits the result of rows for each routine that the query may select.
func eachRoutine(rows func(*rowGenerator, *catalog.Routine) []cols) source {
	return func(m *rowGenerator) error {
		for _, r := range m.routines() {
			if err := m.emitEach(rows(m, r)...); err != nil {
				return err
			}
		}
		return nil
	}
}

// routines returns the routines that the query may select.
func (m *rowGenerator) routines() []*catalog.Routine {
	if v, ok := m.requiredValue("oid"); ok && v.Kind() == value.OID {
		if r := m.v.Snapshot.Routine(catalog.ID(v.Int())); r != nil {
			return []*catalog.Routine{r}
		}
		return nil
	}
	return slices.DeleteFunc(catalog.Routines.All(m.v.Snapshot), func(r *catalog.Routine) bool {
		return m.isHiddenSchema(r.Schema) || !m.mayMatch("proname", r.Name) || !m.mayMatch("routine_name", r.Name)
	})
}

func routineSecurable(r *catalog.Routine) securable {
	return securable{Object: r.Object(), owner: r.Owner}
}

func routineRows(m *rowGenerator, r *catalog.Routine) []cols {
	o := m.objects()
	row := cols{
		"oid": r.ID, "proname": r.Name, "pronamespace": namespaceOID(o.snap, r.Schema), "proowner": ownerOID(o.snap, r.Owner),
		"prolang": languageOIDs[r.Language], "procost": float64(r.Cost), "prorows": float64(r.Rows), "prokind": string(r.Kind),
		"prosecdef": r.SecurityDefiner, "proleakproof": r.Leakproof, "proisstrict": r.Strict, "proretset": r.ReturnsSet,
		"provolatile": string(r.Volatility), "proparallel": r.Parallel, "prorettype": r.Result.OID(), "prosrc": r.Source,
		"proacl": o.aclOf(routineSecurable(r)),
	}
	describeParams(o, row, r)
	if r.Aggregate != nil {
		row["prosrc"] = "aggregate_dummy"
	}
	if body, ok := o.routineBody(r); ok {
		row["prosqlbody"] = expr.NodeTree(body, body)
	}
	var settings []string
	for _, s := range r.Settings {
		settings = append(settings, s.Name+"="+s.Value)
	}
	if settings != nil {
		row["proconfig"] = settings
	}
	return []cols{row}
}

// describeParams adds the columns of pg_proc that describe the parameters.
func describeParams(o *Objects, row cols, r *catalog.Routine) {
	var all []int64
	var modes, names, defaults []string
	for _, p := range r.Params {
		all, modes, names = append(all, int64(p.OID())), append(modes, string(p.Mode)), append(names, p.Name)
		if p.Default != nil {
			defaults = append(defaults, o.parameterDefault(&p))
		}
		if p.Mode == catalog.Variadic {
			element, _ := catalog.ElemOID(p.Domain)
			row["provariadic"] = catalog.DeclaredType{Type: expr.VariadicElem(p.Type), Domain: element}.OID()
		}
	}
	inputs := inputOIDs(r)
	row["pronargs"], row["proargtypes"], row["pronargdefaults"] = len(inputs), inputs, len(defaults)
	if slices.ContainsFunc(r.Params, func(p catalog.Param) bool { return p.Mode != catalog.In }) {
		row["proallargtypes"], row["proargmodes"] = all, modes
	}
	if strings.Join(names, "") != "" {
		row["proargnames"] = names
	}
	if text := strings.Join(defaults, ", "); text != "" {
		row["proargdefaults"] = expr.NodeTree(text, text)
	}
}

func inputOIDs(r *catalog.Routine) []int64 {
	oids := []int64{}
	for _, p := range r.Inputs() {
		oids = append(oids, int64(p.OID()))
	}
	return oids
}

func aggregateRows(_ *rowGenerator, r *catalog.Routine) []cols {
	a := r.Aggregate
	if a == nil {
		return nil
	}
	row := cols{
		"aggfnoid": r.ID, "aggkind": "n", "aggtransfn": a.Transition, "aggfinalfn": a.Final, "aggcombinefn": a.Combine,
		"aggfinalextra": a.FinalExtra, "aggfinalmodify": "r", "aggmfinalmodify": "r", "aggtranstype": a.State.OID(),
	}
	if a.Initial != nil {
		row["agginitval"] = *a.Initial
	}
	return []cols{row}
}

func routineDescriptions(_ *rowGenerator, r *catalog.Routine) []cols {
	if r.Comment == "" {
		return nil
	}
	return []cols{{"objoid": r.ID, "classoid": procOID, "description": r.Comment}}
}

// routineDependencies generates the rows of pg_depend by which pg_dump orders routines and the objects that
// they use or that call them.
func routineDependencies(m *rowGenerator) error {
	snap, rowTypes := m.v.Snapshot, map[catalog.ID]bool{}
	var rows []cols
	add := func(class int, oid catalog.ID, onClass int, on catalog.ID, kind string) {
		rows = append(rows, cols{"classid": class, "objid": oid, "refclassid": onClass, "refobjid": on, "deptype": kind})
	}
	all := catalog.Routines.All(snap)
	for _, r := range all {
		add(procOID, r.ID, int(m.t.of.mustTable("pg_namespace").id), catalog.ID(namespaceOID(snap, r.Schema)), "n")
		for _, id := range r.Dependencies() {
			switch c := snap.Collection(id); {
			case catalog.IsRoutineID(id):
				add(procOID, r.ID, procOID, id, "n")
			case c == nil:
				add(procOID, r.ID, typeClassOID, id, "n")
			case r.Body.Uses(id, 0) || c.IsSequence():
				add(procOID, r.ID, classOID, id, "n")
			default:
				if add(procOID, r.ID, typeClassOID, c.RowTypeID(), "n"); !rowTypes[id] {
					add(typeClassOID, c.RowTypeID(), classOID, id, "i")
				}
				rowTypes[id] = true
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	for _, u := range usertype.AllCalls(snap) {
		switch {
		case u.Trigger != nil && u.Trigger.Function == u.Of: // triggerDependencies has this row.
		case u.Trigger != nil:
			add(triggerOID, u.Trigger.ID, procOID, u.Of, "n")
		case u.Check != nil:
			add(constraintOID, u.Check.ID, procOID, u.Of, "n")
		case u.Index != nil:
			add(classOID, u.Index.ID, procOID, u.Of, "n")
		case u.Policy != nil:
			add(policyOID, u.Policy.ID, procOID, u.Of, "n")
		case u.Type != nil:
			add(typeClassOID, u.Type.ID, procOID, u.Of, "n")
		case u.Column != nil:
			add(attrdefOID, catalog.ID(defaultOID(u.Table, u.Column.ID)), procOID, u.Of, "n")
		default:
			add(rewriteOID, u.Table.ID, procOID, u.Of, "n")
		}
	}
	return m.emitEach(rows...)
}

// isRoutineVisible reports whether the name of r needs no schema.
func (o *Objects) isRoutineVisible(r *catalog.Routine) bool {
	return routinedef.IsVisible(o.snap, o.effectiveSearchPath(), r)
}

// routineName returns the name by which a call finds r.
func (o *Objects) routineName(r *catalog.Routine) string {
	if o.isRoutineVisible(r) {
		return expr.QuoteIdent(r.Name)
	}
	return viewdef.Qualified(r.Schema, r.Name)
}

// routineRegName returns r as a regproc or a regprocedure.
func (o *Objects) routineRegName(k value.Kind, r *catalog.Routine) string {
	if k == value.Regproc {
		if found, _ := o.functionsNamed([]string{r.Name}); len(found) != 1 || found[0].oid != uint32(r.ID) {
			return viewdef.Qualified(r.Schema, r.Name)
		}
		return expr.QuoteIdent(r.Name)
	}
	var types []string
	for _, p := range r.Inputs() {
		types = append(types, o.declaredTypeName(p.DeclaredType))
	}
	return o.routineName(r) + "(" + strings.Join(types, ",") + ")"
}

func (o *Objects) declaredTypeName(t catalog.DeclaredType) string {
	return o.RegName(value.Regtype, uint32(t.OID()))
}

// functionsNamed returns the built-in and user-defined functions that a possibly qualified name can refer to.
// It omits those that a function earlier in the search path hides.
func (o *Objects) functionsNamed(parts []string) (found []*function, _ error) {
	name, path := parts[len(parts)-1], slices.DeleteFunc(slices.Clone(o.effectiveSearchPath()), catalog.IsTemp)
	switch {
	case len(parts) > 2:
		return nil, nil
	case len(parts) == 2 && parts[0] == "pg_temp":
		path = []string{tempSchema(o.s)}
	case len(parts) == 2:
		if err := o.checkSchemaUsage(parts[0]); err != nil {
			return nil, err
		}
		if path = parts[:1]; namespaceOID(o.snap, parts[0]) == 0 {
			return nil, dberr.New(dberr.InvalidSchemaName, "schema \"%s\" does not exist", parts[0])
		}
	}
	for _, schema := range path {
		var here []*function
		if schema == pgCatalog {
			here = slices.Clone(allFunctions().byName[name])
		}
		for _, r := range routinedef.InSchema(o.snap, schema, name) {
			here = append(here, &function{oid: uint32(r.ID), name: name, args: inputOIDs(r)})
		}
		found = append(found, slices.DeleteFunc(here, func(f *function) bool {
			return slices.ContainsFunc(found, func(earlier *function) bool { return slices.Equal(earlier.args, f.args) })
		})...)
	}
	return found, nil
}

// parameterDefault returns the text of a parameter's default.
func (o *Objects) parameterDefault(p *catalog.Param) string {
	if e, _, err := expr.Decode(p.Default.Bound); err == nil {
		if k, ok := e.(*expr.Const); ok && k.Value.IsNull() && !expr.IsPolymorphic(p.Type) {
			return "NULL::" + o.declaredTypeName(p.DeclaredType)
		}
	}
	if strings.EqualFold(p.Default.SQL, "NULL") { // A column would have no default at all.
		return "NULL::unknown"
	}
	return defaultText(&catalog.Collection{ID: procOID}, &catalog.Column{Type: p.Type, Default: p.Default}, o, false)
}

// routineBody returns a RETURN or BEGIN ATOMIC body. It returns false if r has another kind of body.
func (o *Objects) routineBody(r *catalog.Routine) (string, bool) {
	if r.Body == nil {
		return "", false
	}
	text, err := viewdef.RoutineBody(o.snap, r, visibleTo(o))
	return text, err == nil
}

// routineDefinition implements the pg_get_function* functions for a user-defined routine. n selects a
// parameter, starting at 1.
func (o *Objects) routineDefinition(function string, r *catalog.Routine, n int) (string, bool) {
	printer := routinedef.Printer{Type: o.declaredTypeName, Default: o.parameterDefault}
	switch function {
	case "pg_get_function_arguments", "pg_get_function_identity_arguments":
		return printer.Arguments(r, function == "pg_get_function_arguments"), true
	case "pg_get_function_result":
		return printer.Result(r), r.Kind != catalog.Procedure
	case "pg_get_function_sqlbody":
		return o.routineBody(r)
	case "pg_get_functiondef":
		body, _ := o.routineBody(r)
		return printer.Definition(r, body), r.Kind != catalog.Aggregate
	case "pg_get_function_arg_default":
		if n >= 1 && n <= len(r.Params) && r.Params[n-1].Default != nil {
			return o.parameterDefault(&r.Params[n-1]), true
		}
	}
	return "", false
}

// writeInvoke renders the call of a user-defined function.
func (d *deparser) writeInvoke(e *expr.Call) {
	o, _ := d.names.(*Objects)
	if o == nil || o.snap.Routine(catalog.ID(e.Invoke.Routine)) == nil {
		d.unknown = true
		return
	}
	r := o.snap.Routine(catalog.ID(e.Invoke.Routine))
	d.b.WriteString(o.routineName(r) + "(")
	for i, p := range r.Inputs() {
		if i > 0 {
			d.b.WriteString(", ")
		}
		if p.Mode == catalog.Variadic {
			d.b.WriteString("VARIADIC ")
		}
		d.writeExpr(e.Args[i], e)
	}
	d.b.WriteByte(')')
}
