package extension

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

var cryptoFunctions = []fn.Def{
	{20200, "digest(text, text) bytea", "", digest},
	{20201, "digest(bytea, text) bytea", "", digest},
	{20202, "hmac(text, text, text) bytea", "", keyedDigest},
	{20203, "hmac(bytea, bytea, text) bytea", "", keyedDigest},
	{20204, "gen_random_bytes(int4) bytea", "v", randomBytes},
}

const cryptoUnimplemented = `armor crypt dearmor decrypt decrypt_iv encrypt encrypt_iv gen_salt pgp_armor_headers pgp_key_id
	pgp_pub_decrypt pgp_pub_decrypt_bytea pgp_pub_encrypt pgp_pub_encrypt_bytea
	pgp_sym_decrypt pgp_sym_decrypt_bytea pgp_sym_encrypt pgp_sym_encrypt_bytea`

var hashes = map[string]func() hash.Hash{
	"md5": md5.New, "sha1": sha1.New, "sha224": sha256.New224, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New,
}

func hashNamed(name value.Value) (func() hash.Hash, error) {
	if h := hashes[strings.ToLower(name.Str())]; h != nil {
		return h, nil
	}
	return nil, dberr.New(dberr.InvalidParameterValue, "Cannot use \"%s\": No such hash algorithm", name.Str())
}

func hashString(h hash.Hash, data string) []byte {
	h.Write([]byte(data))
	return h.Sum(nil)
}

func digest(data, name value.Value) (value.Value, error) {
	h, err := hashNamed(name)
	if err != nil {
		return value.Value{}, err
	}
	return value.NewString(value.Bytea, string(hashString(h(), data.Str()))), nil
}

func keyedDigest(data, key, name value.Value) (value.Value, error) {
	h, err := hashNamed(name)
	if err != nil {
		return value.Value{}, err
	}
	return value.NewString(value.Bytea, string(hashString(hmac.New(h, []byte(key.Str())), data.Str()))), nil
}

const maxRandom = 1024

func randomBytes(_ *fn.Ctx, n value.Value) (value.Value, error) {
	if n.Int() < 1 || n.Int() > maxRandom {
		return value.Value{}, dberr.New(dberr.InvalidParameterValue, "Length not in range")
	}
	return value.NewString(value.Bytea, string(generateRandom(int(n.Int())))), nil
}

func generateRandom(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}
