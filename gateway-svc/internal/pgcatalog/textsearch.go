package pgcatalog

import (
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/fulltext/token"
)

// These are the OIDs of the dictionary templates.
const (
	simpleTemplate   = 3727
	snowballTemplate = 14104
)

func textSearchParsers(m *rowGenerator) error {
	for _, p := range fulltext.Parsers {
		if err := m.emitRow(cols{"oid": p.OID, "prsname": p.Name, "prsnamespace": pgCatalogOID}); err != nil {
			return err
		}
	}
	return nil
}

func textSearchTemplates(m *rowGenerator) error {
	if err := m.emitRow(cols{"oid": simpleTemplate, "tmplname": "simple", "tmplnamespace": pgCatalogOID}); err != nil {
		return err
	}
	return m.emitRow(cols{"oid": snowballTemplate, "tmplname": "snowball", "tmplnamespace": pgCatalogOID})
}

func textSearchDictionaries(m *rowGenerator) error {
	for _, c := range fulltext.Configs {
		d := c.OwnDictionary()
		row := cols{"oid": d.OID, "dictname": d.Name, "dictnamespace": pgCatalogOID, "dictowner": firstSuperuser, "dicttemplate": simpleTemplate}
		if d.Language != "" {
			options := "language = '" + d.Language + "'"
			if d.HasStopWords() {
				options += ", stopwords = '" + d.Language + "'"
			}
			row["dicttemplate"], row["dictinitoption"] = snowballTemplate, options
		}
		if err := m.emitRow(row); err != nil {
			return err
		}
	}
	return nil
}

func textSearchConfigs(m *rowGenerator) error {
	for _, c := range fulltext.Configs {
		err := m.emitRow(cols{"oid": c.OID, "cfgname": c.Name, "cfgnamespace": pgCatalogOID, "cfgowner": firstSuperuser, "cfgparser": c.ParserOID})
		if err != nil {
			return err
		}
	}
	return nil
}

func textSearchMappings(m *rowGenerator) error {
	for _, c := range fulltext.Configs {
		for t := 1; t < len(token.Types); t++ {
			d := c.Dictionary(token.Type(t))
			if d == nil {
				continue
			}
			if err := m.emitRow(cols{"mapcfg": c.OID, "maptokentype": t, "mapseqno": 1, "mapdict": d.OID}); err != nil {
				return err
			}
		}
	}
	return nil
}
