# Rails's cache, which swallows errors unless it is told not to.
require 'active_support'
require 'active_support/cache'
require 'active_support/core_ext'
require 'redis'

def expect(want, got)
  abort "#{caller(1, 1).first}: got #{got.inspect[0, 200]}, want #{want.inspect[0, 200]}" unless want == got
end

cache = ActiveSupport::Cache::RedisCacheStore.new(
  url: ENV.fetch('REDIS_URL'), namespace: 'app', connect_timeout: 60, read_timeout: 60, write_timeout: 60,
  error_handler: ->(method:, returning:, exception:) { raise exception }
)
cache.write('a', { x: 1 }, expires_in: 3600)
expect false, cache.write('a', 2, unless_exist: true)
expect({ x: 1 }, cache.read('a'))
expect true, cache.redis.ttl('app:a').between?(1, 3600)
expect [3, 3], [cache.fetch('b') { 3 }, cache.fetch('b') { 4 }]
cache.write_multi('c' => 1, 'd' => 2)
expect({ 'c' => 1, 'd' => 2 }, cache.read_multi('c', 'd', 'e'))
expect [2, 1], [cache.increment('n', 2, expires_in: 3600), cache.decrement('n')]
large = Random.new(1).bytes(3 << 20)
cache.write('large', large)
expect large, cache.read('large')
expect 1, cache.delete_multi(%w[c e])
cache.delete_matched('d*')
expect false, cache.exist?('d')
cache.clear
expect 0, cache.redis.dbsize
puts 'all is well'
