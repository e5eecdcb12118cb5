-- Text search: the types, the parser, the configurations, ranks and headlines. NodeDB sends no notice
-- for an empty query or a word that is too long.
-- The OIDs of most configurations and dictionaries differ between servers, so the script selects their names.
SET client_min_messages = warning;

-- Values.
SELECT 'b:3,1A a ''it''''s'':2b a:7 c\ d:99999'::tsvector, ''::tsvector, '{"a b",c}'::tsvector[];
SELECT 'a & !(b | c:*AB) <-> d <3> (e <-> f)'::tsquery, ''::tsquery, '!!a'::tsquery;
SELECT 'a:0'::tsvector;
SELECT 'a:1x'::tsvector;
SELECT '''a'::tsvector;
SELECT 'a b'::tsquery;
SELECT 'a &'::tsquery;
SELECT 'a <20000> b'::tsquery;
SELECT repeat('x', 2047)::tsvector;
SELECT length(array_to_tsvector(array_agg(n::text || 'xxxxxxxxxx'))) FROM generate_series(1, 1000) n;
SELECT to_tsvector('simple', string_agg(md5(n::text), ' ')) FROM generate_series(1, 30000) n;
SELECT cardinality(positions), positions[255] FROM unnest(to_tsvector('simple', repeat('a ', 300)));
SELECT to_tsvector('simple', repeat('a ', 17000) || 'b ' || repeat('c', 3000)) @@ 'b', ts_delete(to_tsvector('simple', repeat('a ', 17000) || 'b'), 'a');
SELECT tsvectorsend('a:1,2B b'), tsquerysend('a:*A <2> !b');
--! bind tsvector='a:1 b:2' text='a <-> b'
SELECT $1, $1 @@ $2::tsquery;
--! bind =german text=Häuser
SELECT to_tsvector($1, $2), $1::regconfig::text;
SELECT v FROM unnest('{b,a:1,a,"a b",a:2,a:1A,""}'::tsvector[]) v ORDER BY v;
SELECT DISTINCT q FROM unnest('{b,a,a,a&b,a|b,!a,a<->b,a<2>b}'::tsquery[]) q ORDER BY q;
SELECT to_json('a:1'::tsvector), pg_typeof('a'::tsquery), 'english'::regconfig::text, '{simple,"pg_catalog.german"}'::regconfig[]::text, '{simple}'::regconfig[];
SELECT 'nothing'::regconfig;
SELECT 'nothing'::regdictionary;

-- The parser and the dictionaries.
SELECT * FROM ts_token_type('default');
SELECT * FROM ts_parse('default', 'http://www.example.com:8080/a/b?c=1 ada@example.org /usr/local/bin ./x ~user 1.5 -2 +3e-4 8.4.1 up-to-date naïve-1a <a href="x">&lt;</a> <script>hidden</script> r2d2');
SELECT * FROM ts_parse('nothing', 'a');
SELECT alias, description, token, dictionaries::text, dictionary::text, lexemes FROM ts_debug('english', 'The Brightest supernovae, 2 of them');
SELECT alias, lexemes FROM ts_debug('Running');
SELECT ts_lexize('english_stem', 'Stars'), ts_lexize('english_stem', 'the'), ts_lexize('simple', 'YeS'), ts_lexize('german_stem', 'Häuser');
SELECT c::text, to_tsvector(c, t) FROM (VALUES
  ('arabic'::regconfig, 'الكتب المدرسية'), ('danish', 'og bøgerne'), ('dutch', 'de fietsen'), ('english', 'the generously flying'), ('finnish', 'ja taloissa'),
  ('french', 'les châteaux'), ('german', 'die Häuser'), ('hungarian', 'és házakban'), ('irish', 'an bhfuinneog'), ('italian', 'le biciclette'),
  ('norwegian', 'og bilene'), ('portuguese', 'os corações'), ('romanian', 'cărțile mele'), ('russian', 'и книгами running'), ('spanish', 'los corazones'),
  ('swedish', 'och bilarna'), ('tamil', 'புத்தகங்கள்'), ('turkish', 've kitapları'), ('simple', 'The Books')) v (c, t);
SELECT cfgname, prsname FROM pg_ts_config c JOIN pg_ts_parser p ON p.oid = cfgparser WHERE cfgname IN ('simple', 'english') ORDER BY 1;
SELECT maptokentype, mapdict::regdictionary::text FROM pg_ts_config_map WHERE mapcfg = 'russian'::regconfig ORDER BY 1;
SELECT dictname, dictinitoption FROM pg_ts_dict WHERE dictname IN ('simple', 'english_stem', 'tamil_stem') ORDER BY 1;

-- The default configuration.
SHOW default_text_search_config;
SELECT to_tsvector('The cats'), 'the cats' @@ 'cat', 'the cats'::text @@ 'cat & !dog'::tsquery, get_current_ts_config()::text;
PREPARE words AS SELECT to_tsvector('The cats'), plainto_tsquery('The cats');
EXECUTE words;
SET default_text_search_config = simple;
SHOW default_text_search_config;
EXECUTE words;
SET default_text_search_config = nothing;
RESET default_text_search_config;

-- Constructors and operators.
SELECT to_tsquery('english', 'Fat:AB & (Rats | !the) & super:* & ''the black of holes''');
SELECT to_tsquery('english', 'cat <-> the <2> rat'), to_tsquery('english', 'the'), to_tsquery('english', '');
SELECT to_tsquery('english', 'fat cats');
SELECT plainto_tsquery('The Fat & Rats:C'), phraseto_tsquery('The cats of the house');
SELECT websearch_to_tsquery('"sad cats" or "fat rats" -dog'), websearch_to_tsquery('""" )( dummy \\ query <->');
SELECT 'a:1 b:2'::tsvector || 'c:1 a:2 d', setweight('a:1,2 b', 'A'), strip('a:1'), ts_filter('a:1A,2 b:3C', '{a,b}'), tsvector_to_array('b a:1');
SELECT * FROM unnest('a:1,2B b'::tsvector);
SELECT array_to_tsvector('{a,NULL}');
SELECT array_to_tsvector('{a,""}');
SELECT ts_filter('a:1', '{x}');
SELECT tsquery_phrase('a', 'b', 10), tsquery_phrase('a', '', 10), !!''::tsquery, querytree('!a'), querytree('a & !b');
SELECT tsquery_phrase('a', 'b', -1);
SELECT ts_rewrite('a & b & c', 'c & a', 'x | y'), ts_rewrite('a & b', 'a', '');
SELECT strip('a:1 b:2') @@ 'a <-> b', 'a:1 b:2'::tsvector @@ '!c <-> b', 'a:1A'::tsvector @@ 'a:B', 'a'::tsvector @@ 'a:B', ''::tsvector @@ '!a';

-- Ranks and headlines.
SELECT ts_rank(v, q), ts_rank_cd(v, q), ts_rank(v, q, 1), ts_rank_cd('{0.1,0.2,0.3,0.4}', v, q, 36)
  FROM to_tsvector('a fat cat sat on a mat and ate a fat rat') v, unnest('{fat,fat&rat,fat|dog,fat<->rat,dog}'::tsquery[]) q;
SELECT ts_rank('{1,1,1}', 'a', 'a');
SELECT ts_rank('{1,1,1,2}', 'a', 'a');
SELECT ts_rank('{1,1,NULL,1}', 'a', 'a');
SELECT ts_headline('A <i>fat</i> cat sat on a well-made mat and ate a fat rat.', 'fat & rat', o) FROM unnest(ARRAY[
  '', 'MinWords=1, MaxWords=3', 'MaxFragments=2, MinWords=1, MaxWords=2', 'HighlightAll=on, StartSel = "<em class=hit>", StopSel=''</em>''']) o;
SELECT ts_headline('nothing matches here', 'fat'::tsquery), ts_headline('', 'fat'::tsquery), ts_headline('a b', ''::tsquery);
SELECT ts_headline('a', 'a'::tsquery, 'MinWords=40');
SELECT ts_headline('a', 'a'::tsquery, 'MaxWords=x');
SELECT ts_headline('a', 'a'::tsquery, 'Color=red');
SELECT ts_headline('a', 'a'::tsquery, 'MaxWords');

-- JSON.
SELECT to_tsvector(d::json), to_tsvector(d::jsonb), json_to_tsvector(d::json, '"all"'), jsonb_to_tsvector('simple', d::jsonb, '["key", "Numeric"]'),
  ts_headline(d::json, 'fat'), ts_headline('english', d::jsonb, 'rat', 'StartSel=<, StopSel=>')
  FROM (VALUES ('{"zoo": "The fat\u0020rats", "a": [1.50, true, null, "the", {"fat": "cat \"and\" rat"}]}'), ('"fat"'), ('[]')) v (d);
SELECT jsonb_to_tsvector('{}', '["nothing"]');
SELECT jsonb_to_tsvector('{}', '[1]');
SELECT jsonb_to_tsvector('{}', '{}');

-- Stored values.
CREATE TABLE posts (id int PRIMARY KEY, lang regconfig DEFAULT 'english', title text CONSTRAINT titled CHECK (length(to_tsvector(title)) > 0), body text, saved tsquery,
  words tsvector GENERATED ALWAYS AS (setweight(to_tsvector(lang, title), 'A') || to_tsvector(lang, coalesce(body, ''))) STORED);
INSERT INTO posts (id, lang, title, body, saved) VALUES (1, DEFAULT, 'Fat cats', 'They sat on mats', 'cat'), (2, 'german', 'Häuser', NULL, 'haus & !cat'), (3, 'simple', 'Cats', 'fat', NULL);
ALTER TABLE posts ADD heading tsvector GENERATED ALWAYS AS (to_tsvector('english', title)) STORED;
UPDATE posts SET body = 'Rats' WHERE id = 2;
SELECT posts::text FROM posts ORDER BY id;
SELECT id FROM posts WHERE words @@ saved ORDER BY id;
SELECT id FROM posts WHERE to_tsvector(title) @@ to_tsquery('cats') ORDER BY id;
CREATE INDEX posts_words ON posts USING gin (words);
CREATE INDEX posts_title ON posts USING gin (to_tsvector('english', title));
CREATE UNIQUE INDEX posts_saved ON posts (saved);
CREATE INDEX ON posts USING gin (to_tsvector(title));
ALTER TABLE posts ADD unstable tsvector GENERATED ALWAYS AS (to_tsvector(title)) STORED;
SELECT id, ts_rank(words, q) FROM posts, to_tsquery('fat:A | rat:*') q WHERE words @@ q ORDER BY 2 DESC, 1;
SELECT id FROM posts WHERE saved = 'cat';
SELECT pg_get_indexdef('posts_title'::regclass), pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'titled';
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'posts'::regclass ORDER BY adnum;
COPY posts (id, lang, title, saved) FROM STDIN;
4	french	Châteaux	a <-> b
\.
COPY (SELECT id, lang, saved, words FROM posts ORDER BY id) TO STDOUT;
DROP TABLE posts;

-- pg_trgm and unaccent.
SELECT similarity('a', 'b');
SELECT 'a'::text % 'b';
CREATE EXTENSION pg_trgm;
CREATE EXTENSION unaccent;
SELECT show_trgm('Two  words, é1'), show_trgm(''), similarity('word', 'two words'), word_similarity('word', 'two words'), strict_word_similarity('word', 'two words');
CREATE TABLE names (name text CHECK (NOT name % 'forbidden'));
INSERT INTO names VALUES ('Jonathan'), ('Jonathon Smith'), ('Nathan'), ('Zoë'), (NULL);
INSERT INTO names VALUES ('forbiden');
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'names'::regclass;
PREPARE alike (text) AS SELECT name, name <-> $1 FROM names WHERE name % $1 OR $1 <% name ORDER BY 2, 1;
EXECUTE alike ('jonathan');
SET pg_trgm.similarity_threshold = 0.9;
SET pg_trgm.word_similarity_threshold = 1;
EXECUTE alike ('jonathan');
SELECT set_limit(0.1), show_limit();
EXECUTE alike ('jonathan');
SELECT name FROM names WHERE name % ANY ('{zoe,nat}') ORDER BY 1;
SET pg_trgm.similarity_threshold = 2;
SELECT unaccent('Hôtel Œuvre ½ straße'), unaccent('unaccent', 'Zoë'), public.unaccent('public.unaccent', 'é'), ts_lexize('unaccent', 'é'), ts_lexize('unaccent', 'e');
DROP EXTENSION pg_trgm;
DROP TABLE names;
DEALLOCATE ALL;
DROP EXTENSION pg_trgm, unaccent;
