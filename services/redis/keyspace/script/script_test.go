package script

import (
	"fmt"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/redis/resp"
)

// outcome runs a script in which every Redis command returns OK, and returns its reply or its
// error.
func outcome(body string, l limits) string {
	p, err := Compile([]byte(body))
	w := resp.Writer{Limit: 1 << 20}
	if err == nil {
		err = p.run(&w, func([][]byte) bool { w.OK(); return true }, nil, nil, l)
	}
	switch {
	case err != nil:
		return err.Error()
	case w.Full():
		return "a full reply"
	}
	return string(w.Buf)
}

func expectAll(t *testing.T, l limits, want string, scripts ...string) {
	t.Helper()
	for _, body := range scripts {
		if got := outcome(body, l); !strings.Contains(got, want) {
			t.Errorf("%.200s: got %.200q, want %q in it", body, got, want)
		}
	}
}

var small = limits{time: time.Minute, memory: 2 << 20}

func TestTimeIsBounded(t *testing.T) {
	expectAll(t, limits{time: 5 * time.Millisecond, memory: usualLimits.memory}, "has run for more than 5ms",
		"while true do end",
		"repeat until false",
		"for i = 1, 0, 0 do end",
		"for k in type, 1 do end",
		"local function f() return f() end f()",
		"while true do pcall(function() while true do end end) end",
		"local function f() while true do xpcall(f, f) end end f()",
		"while true do redis.call('ping') end",
		"return (('a'):rep(99)):find(('a*'):rep(99) .. 'b')",
		"return (('('):rep(1e6)):find('%b()')",
		"return (('a'):rep(1e6)):gsub('.-b', '')",
		"return (('a'):rep(1e7)):find(('a'):rep(1e6) .. 'b', 1, true)",
		"table.sort({1, 2}, function() while true do end end)",
		"table.insert({}, -1e15, 1)",
		"local t = {} for i = 1, 15 do t = {t, t, t, t, t, t, t, t} end return cmsgpack.pack(t)",
		"local a, b = ('a'):rep(1e7), ('a'):rep(1e7) while a == b do end",
	)
}

func TestMemoryIsBounded(t *testing.T) {
	const big = "local s = ('a'):rep(1e5) "
	expectAll(t, small, "needs more than 2 MiB",
		"pcall(string.rep, 'ab', 2^62)",
		"local s = 'a' while true do s = s .. s end",
		"local t = {} while true do t[#t + 1] = 1 end",
		"local t = {} for i = 1, 1e9 do t[-i] = 1 end",
		"local t while true do t = {t} end",
		"local t = {} while true do t = setmetatable({}, t) end",
		"local f while true do local g = f f = function() return g end end",
		"local t = {} for i = 1, 1e4 do t[i] = loadstring('return 1') end",
		"return cjson.decode('[' .. ('[],'):rep(2e5) .. '1]')",
		"return cmsgpack.unpack(('\\220\\255\\255'):rep(1e5))",
		"local t = {} for i = 1, 99 do t = {t, t} end return cjson.encode(t)",
		"cjson.encode_sparse_array(false, 0) return cjson.encode({[1e9] = 1})",
		big+"local t = {} for i = 1, 99 do t[i] = s end return table.concat(t)",
		big+"return s:gsub('.', s)",
		big+"return string.format(('%s'):rep(20)"+strings.Repeat(", s", 20)+")",
		big+"local t = {} for i = 1, 99 do t[i] = (s .. i):gmatch('.') end",
		big+"local function f(n) return (s .. n) == f(n + 1) end f(0)",
		big+"local function f() return (s .. 'b'):gsub('b', f) end f()",
	)
}

func TestGarbageIsNotCounted(t *testing.T) {
	expectAll(t, small, ":1\r\n",
		"local s = '' for i = 1, 3000 do s = s .. '0123456789' end return 1",
		"for i = 1, 1e5 do local t = {i} end return 1",
		"local s, t = ('a'):rep(1e5), {} for i = 1, 1e3 do t[i] = s local u = s .. i end return 1",
		"local t = {} t[6e7] = 1 t[2^53] = 1 return 1",
	)
}

func TestDepthIsBounded(t *testing.T) {
	defer debug.SetMaxStack(debug.SetMaxStack(128 << 20))
	l := limits{time: time.Minute, memory: usualLimits.memory}
	expectAll(t, l, "stack overflow",
		"local function f() f() end f()",
		"local function f() return "+strings.Repeat("{", 900)+"f()"+strings.Repeat("}", 900)+" end f()",
		"local function f() return "+strings.Repeat("type(", 900)+"f()"+strings.Repeat(")", 900)+" end f()",
		"return setmetatable({}, {__index = function(t, k) return t[k] end}).a",
		"local function f() return select(2, pcall(f)) end return f()",
		"local function f(...) f(1, ...) end f(unpack({}, 1, 7000))",
		"return cmsgpack.unpack(('\\145'):rep(1e6))",
	)
	expectAll(t, l, "too many syntax levels",
		"return "+strings.Repeat("not ", 5000)+"1",
		"return 1"+strings.Repeat("+1", 5000),
		"return _G"+strings.Repeat("._G", 5000),
		strings.Repeat("do ", 5000)+strings.Repeat("end ", 5000),
	)
	expectAll(t, l, "tokens", "return "+strings.Repeat("(", 1<<20))
	expectAll(t, l, "too complex", "return (('a'):rep(1e4)):find(('a?'):rep(1e4))")
	expectAll(t, l, "loop in gettable", "local t = {} t.__index = t return setmetatable(t, t).a")
	expectAll(t, l, "reached lua stack limit", "local t = {} t[1] = t return t")
	expectAll(t, l, "a full reply", "local t = {} t[1], t[2] = t, t return t")
	expectAll(t, l, "unknown error", "error({})")
}

func TestLineCommentsThatLookLong(t *testing.T) {
	expectAll(t, small, ":1\r\n",
		"--[=== it's a title ===]\nreturn 1 --[=",
		"--[==[ ' ]] \n ]==] --[=\r\nreturn 1",
	)
	expectAll(t, small, "--[=a", `return '--[=a'`, `return "\"--[=a"`, "return [=[]]--[=a]=]")
}

func TestSettingsEndWithTheirScript(t *testing.T) {
	expectAll(t, small, "0.33\r", "redis.setresp(3) cjson.encode_number_precision(2) return cjson.encode(1/3)")
	expectAll(t, small, "0.33333333333333\r\n$-1", "return {cjson.encode(1/3), false}")
}

// Whatever its arguments, a library function may fail only with an error that the script can catch.
func TestLibrariesTakeAnyArguments(t *testing.T) {
	expectAll(t, limits{time: time.Minute, memory: 16 << 20}, ":1\r\n", `
		local values = {false, 0, -1, 3, 0/0, 2^63, '', '%', '[^', 'c0i0!2s', '\220\0\1\129', {2, 1}, string, type}
		for _, library in ipairs{_G, string, table, math, redis, cjson, cmsgpack, bit, struct} do
			for name, f in pairs(library) do
				if type(f) == 'function' and name ~= 'insert' and name ~= 'rawset' then -- these would make the values endless
					pcall(f)
					for _, a in ipairs(values) do
						pcall(f, a)
						for _, b in ipairs(values) do pcall(f, a, b) pcall(f, a, b, b) end
					end
				end
			end
		end
		return 1`)
}

func TestTheCacheIsBounded(t *testing.T) {
	for i := range 20 {
		if err := Check(fmt.Appendf(nil, "return %d --%s", i, strings.Repeat("-", 2<<20))); err != nil {
			t.Fatal(err)
		}
	}
	if cache.size > maxCached {
		t.Errorf("the cache has %d bytes, want at most %d", cache.size, maxCached)
	}
}

func BenchmarkSmallScript(b *testing.B) {
	body := []byte("if redis.call('get', KEYS[1]) ~= ARGV[1] then return redis.call('pexpire', KEYS[1] .. ':lock', ARGV[2] + 1) end")
	var w resp.Writer
	keys, argv := [][]byte{[]byte("key")}, [][]byte{[]byte("token"), []byte("30000")}
	b.ReportAllocs()
	for b.Loop() {
		p, err := Compile(body)
		if w.Buf = w.Buf[:0]; err != nil || p.Run(&w, func([][]byte) bool { w.Int(1); return true }, nil, keys, argv, 0) != nil {
			b.Fatal(err)
		}
	}
}
