package textsearch

import (
	"strings"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/value"
)

// DefaultConfigSetting is the name of the setting that selects the default configuration.
const DefaultConfigSetting = "default_text_search_config"

// UnaccentOID is the OID of the dictionary unaccent.
const UnaccentOID = 14103

// configuredFunc is a function that receives a configuration before its other arguments.
type configuredFunc func(c *fn.Ctx, config *fulltext.Config, args []value.Value) (value.Value, error)

func configuredFunctions() (defs []fn.Def) {
	for _, f := range configured {
		defs = append(defs,
			fn.Def{ID: f.id, Sig: f.name + "(regconfig, " + f.rest, Impl: f.impl.withArgument()},
			fn.Def{ID: f.withDefault, Sig: f.name + "(" + f.rest, Flags: "s", Impl: f.impl.withDefault()})
	}
	return defs
}

func (f configuredFunc) withArgument() fn.FN {
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		config, err := fulltext.ConfigByOID(uint32(args[0].Int()))
		if err != nil {
			return null, err
		}
		return f(c, config, args[1:])
	}
}

func (f configuredFunc) withDefault() fn.FN {
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		config, err := defaultConfig(c)
		if err != nil {
			return null, err
		}
		return f(c, config, args)
	}
}

func readSetting(c *fn.Ctx, name string) (string, error) {
	if c.Session != nil {
		if setting, ok := c.Session.Setting(name); ok {
			return setting, nil
		}
	}
	return "", fn.ErrNoSession("a function that depends on " + name)
}

func defaultConfig(c *fn.Ctx) (*fulltext.Config, error) {
	name, err := readSetting(c, DefaultConfigSetting)
	if err != nil {
		return nil, err
	}
	return fulltext.ConfigNamed(name)
}

func currentConfig(c *fn.Ctx) (value.Value, error) {
	config, err := defaultConfig(c)
	if err != nil {
		return null, err
	}
	return value.NewInt(value.Regconfig, int64(config.OID)), nil
}

func init() { value.TextSearchNames = value.Env{RegName: objectName, RegOID: objectOID} }

// IsObjectKind reports whether k is regconfig or regdictionary. All objects of those types are built
// in, so their names mean the same in every session.
func IsObjectKind(k value.Kind) bool { return k == value.Regconfig || k == value.Regdictionary }

// objectName returns the name of a configuration or a dictionary, or "" if there is none.
func objectName(k value.Kind, oid uint32) string {
	if config, err := fulltext.ConfigByOID(oid); err == nil && k == value.Regconfig {
		return config.Name
	}
	if dictionary, err := fulltext.DictionaryByOID(oid); err == nil && k == value.Regdictionary {
		return dictionary.Name
	}
	if oid == UnaccentOID && k == value.Regdictionary {
		return "unaccent"
	}
	return ""
}

// objectOID is the inverse of objectName. The dictionary unaccent can be qualified with any schema,
// because its extension can be created in any.
func objectOID(k value.Kind, name string) (uint32, error) {
	if k == value.Regconfig {
		config, err := fulltext.ConfigNamed(name)
		if err != nil {
			return 0, err
		}
		return config.OID, nil
	}
	if strings.HasSuffix("."+fulltext.CatalogName(name), ".unaccent") {
		return UnaccentOID, nil
	}
	dictionary, err := fulltext.DictionaryNamed(name)
	if err != nil {
		return 0, err
	}
	return dictionary.OID, nil
}

// ExplicitForm describes the immutable function that a stable one stands for once the value of a
// setting is passed as an argument.
type ExplicitForm struct {
	Func fn.ID
	// Threshold names the setting whose value is the last argument. If it is empty, the default
	// configuration is the first argument instead.
	Threshold string
	// Swapped is set if the two operands change places.
	Swapped bool
}

// ExplicitForms maps the functions that read a setting to their immutable forms.
var ExplicitForms = func() map[fn.ID]ExplicitForm {
	forms := map[fn.ID]ExplicitForm{
		23220: {Similar, SimilarityThreshold, false},
		23221: {WordSimilar, WordSimilarityThreshold, false},
		23222: {WordSimilar, WordSimilarityThreshold, true},
		23223: {StrictWordSimilar, StrictWordSimilarityThreshold, false},
		23224: {StrictWordSimilar, StrictWordSimilarityThreshold, true},
	}
	for _, f := range configured {
		forms[f.withDefault] = ExplicitForm{Func: f.id}
	}
	return forms
}()

// execution lets long work check the statement's cancellation and memory. It holds only a pointer,
// so passing it as an interface does not allocate.
type execution struct{ ctx *fn.Ctx }

func interruptOf(c *fn.Ctx) fulltext.Interrupt { return execution{c} }

// Check always passes at least the size from which Ctx.Long looks at the context.
func (e execution) Check(bytes int) error { return e.ctx.Long(max(bytes, 1<<16)) }
