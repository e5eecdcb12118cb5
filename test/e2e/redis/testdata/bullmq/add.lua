-- Adds a job, and returns its ID. KEYS: wait, marker, events. ARGV: options, data.
local o = cmsgpack.unpack(ARGV[1])
local number = redis.call("INCR", o.prefix .. "id")
local id = number .. ""
redis.call("HMSET", o.prefix .. id, "data", ARGV[2], "timestamp", o.now,
  "opts", cjson.encode({delay = o.delay, priority = o.priority, parent = o.parent}))

local wake = 0
if o.delay then
  -- Twelve low bits keep the jobs of one millisecond in order: the score needs all of a float's digits.
  wake = o.now + o.delay
  redis.call("ZADD", o.prefix .. "delayed", wake * 0x1000 + bit.band(number, 0xfff), id)
elseif (o.priority or 0) > 0 then
  redis.call("ZADD", o.prefix .. "prioritized", o.priority * 0x100000000 + number, id)
else
  redis.call("LPUSH", KEYS[1], id)
end
redis.call("ZADD", KEYS[2], wake, o.delay and "1" or "0")
redis.call("XADD", KEYS[3], "MAXLEN", "~", redis.call("HGET", o.prefix .. "meta", "opts.maxLenEvents") or 10000, "*",
  "event", o.delay and "delayed" or "waiting", "jobId", id)
return id
