-- Completes a job whose lock the worker has, and forgets all but the newest. Negative numbers are refusals.
local o = cmsgpack.unpack(ARGV[1])
local job, completed = o.prefix .. o.id, o.prefix .. "completed"
if redis.call("GET", job .. ":lock") ~= o.token then
  return -2
end
if redis.call("LREM", o.prefix .. "active", -1, o.id) < 1 or type(cjson.decode(redis.call("HGET", job, "opts"))) ~= "table" then
  return -3
end
redis.call("DEL", job .. ":lock")
redis.call("ZADD", completed, o.now, o.id)
redis.call("HSET", job, "returnvalue", ARGV[2], "finishedOn", o.now)
for _, old in ipairs(redis.call("ZREVRANGE", completed, o.keep, -1)) do
  redis.call("DEL", o.prefix .. old, o.prefix .. old .. ":logs")
end
redis.call("ZREMRANGEBYRANK", completed, 0, -(o.keep + 1))
redis.call("XTRIM", KEYS[3], "MAXLEN", "~", 10000)
redis.call("XADD", KEYS[3], "*", "event", "completed", "jobId", o.id, "returnvalue", ARGV[2])
return 0
