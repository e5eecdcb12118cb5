-- Makes the next job active and locks it. Returns its fields, its ID, and without one when the next is due.
local o = cmsgpack.unpack(ARGV[1])
local delayed, active = o.prefix .. "delayed", o.prefix .. "active"

local due = redis.call("ZRANGEBYSCORE", delayed, 0, (o.now + 1) * 0x1000 - 1, "LIMIT", 0, 1000)
if #due > 0 then
  redis.call("ZREM", delayed, unpack(due))
  redis.call("LPUSH", KEYS[1], unpack(due))
end

local id = redis.call("RPOPLPUSH", KEYS[1], active)
if not id then
  id = redis.call("ZPOPMIN", o.prefix .. "prioritized")[1]
  if not id then
    local score = redis.call("ZRANGE", delayed, 0, 0, "WITHSCORES")[2]
    return {0, 0, score and tonumber(score) / 0x1000 or 0}
  end
  redis.call("LPUSH", active, id)
end
local job = o.prefix .. id
redis.call("SET", job .. ":lock", o.token, "PX", o.lockDuration)
redis.call("HINCRBY", job, "ats", 1)
redis.call("XADD", KEYS[3], "*", "event", "active", "jobId", id, "prev", "waiting")
return {redis.call("HGETALL", job), id, 0}
