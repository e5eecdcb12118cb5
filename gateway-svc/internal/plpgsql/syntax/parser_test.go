package syntax

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

// everyStatement has spaces around all of its tokens, so that a test can shuffle them.
const everyStatement = `# variable_conflict use_column << top >> DECLARE a CONSTANT int NOT NULL := 1 ; b t . c % TYPE ; r t % ROWTYPE ; k ALIAS FOR $1 ;
	c NO SCROLL CURSOR ( p int , q text ) FOR SELECT p ; d refcursor ;
	BEGIN r . x [ 1 ] := 2 ; top . b = 3 ; IF a THEN NULL ; ELSIF b THEN RETURN NEXT 1 ; ELSE RETURN QUERY EXECUTE 'x' USING 1 , 2 ; END IF ;
	CASE a WHEN 1 , 2 THEN RETURN ; END CASE ; << l >> FOR i IN REVERSE 3 .. 1 BY 2 LOOP EXIT l WHEN i = 2 ; END LOOP l ;
	FOR b , k IN SELECT 1 , 2 LOOP CONTINUE ; END LOOP ; FOR x IN c ( q := '' , p := 1 ) LOOP END LOOP ; WHILE a LOOP END LOOP ;
	FOREACH b SLICE 1 IN ARRAY k LOOP END LOOP ; SELECT 1 INTO STRICT b FROM t ; EXECUTE 'x' INTO r USING b ; PERFORM 1 ; CALL p ( b , n => r . x ) ;
	OPEN d SCROLL FOR SELECT 1 ; FETCH RELATIVE 2 FROM d INTO b ; MOVE FORWARD ALL IN d ; CLOSE d ; ASSERT a , 'm' ; COMMIT AND CHAIN ;
	EXCEPTION WHEN SQLSTATE '22012' OR others THEN GET STACKED DIAGNOSTICS b = MESSAGE_TEXT ; RAISE NOTICE '%' , b USING HINT = 'h' ; END top`

var setFunction = Signature{Name: "f", Params: []Param{{In: true}}, ReturnsSet: true, Check: true}

func TestDamagedBodiesFailCleanly(t *testing.T) {
	if _, err := Parse(everyStatement, setFunction); err != nil {
		t.Fatal(err)
	}
	tokens, rng := strings.Fields(everyStatement), rand.New(rand.NewPCG(seed.Of(t, 1), 0))
	check := func(damaged []string) {
		body := strings.Join(damaged, " ")
		_, err := Parse(body, setFunction)
		if e, ok := dberr.As(err); err != nil && (!ok || e.Code == dberr.Internal || e.Position > len(body)+1) {
			t.Fatalf("%s: %#v", body, err)
		}
	}
	for i := range tokens {
		check(tokens[:i])
		check(slices.Delete(slices.Clone(tokens), i, i+1))
	}
	for range length.Of(1000, 5000, 500_000) {
		damaged := slices.Clone(tokens)
		damaged[rng.IntN(len(tokens))] = tokens[rng.IntN(len(tokens))]
		check(damaged)
	}
}

func TestFragmentsKnowTheirVariables(t *testing.T) {
	f, err := Parse(`DECLARE a int; b int := a; BEGIN DECLARE a text := a; BEGIN SELECT a, f.n, unknown INTO b FROM t; END; END`,
		Signature{Name: "f", Params: []Param{{Name: "n", In: true}}})
	if err != nil {
		t.Fatal(err)
	}
	outer, block := f.Body.Vars[0], f.Body.Body[0].(*Block)
	inner, query := block.Vars[0], block.Body[0].(*Exec).Query
	if inner.Default.Variable != outer {
		t.Error("the default of a variable sees the variable itself")
	}
	if want := "SELECT a, f.n, unknown        FROM t"; query.Text != want {
		t.Errorf("got the text %q, want %q", query.Text, want)
	}
	if query.Scope.Named("a") != inner || !slices.Equal(query.Uses, []*Var{f.Vars[0], outer, inner}) {
		t.Errorf("the query uses %v", query.Uses)
	}
}
