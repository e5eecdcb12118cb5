require "sidekiq"

# A slow machine is no failure, and a broken connection is one.
Sidekiq.redis = {network_timeout: 60, pool_timeout: 60, reconnect_attempts: 0}
Sidekiq.options[:poll_interval_average] = 0.05
if Sidekiq.server?
  # Chance would add seconds to the first look at the schedule, and to each retry.
  require "sidekiq/job_retry"
  require "sidekiq/scheduled"
  [Sidekiq::JobRetry, Sidekiq::Scheduled::Poller].each { |c| c.define_method(:rand) { |*| 0 } }
end

class Note
  include Sidekiq::Worker

  def perform(text)
    Sidekiq.redis { |r| r.rpush("done", text) }
  end
end

class Flaky
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform
    raise "as it should" if Sidekiq.redis { |r| r.incr("tries") } == 1
    Note.set(queue: "urgent").perform_async("retried")
  end
end

class Broken
  include Sidekiq::Worker
  sidekiq_options retry: 0

  def perform = raise("as it should")
end
