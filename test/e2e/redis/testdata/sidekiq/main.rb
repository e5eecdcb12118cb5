# A worker's process carries out jobs: plain, scheduled, retried and dead ones.
require "sidekiq/api"
require_relative "jobs"

def check(got, want) = got == want || raise("got #{got.inspect}, want #{want.inspect}")

Flaky.perform_async
Broken.perform_async
Sidekiq::Client.push_bulk("class" => Note, "args" => (1..20).map { |i| [i.to_s] })
Note.perform_in(0.5, "scheduled")
later = Note.perform_in(3600, "later")
check Sidekiq::Queue.new.size, 22

worker = spawn(RbConfig.ruby, "/usr/bin/sidekiq", "-r", "./jobs.rb", "-c", "3", "-q", "urgent", "-q", "default", "-e", "production")
begin
  done = Array.new(22) { Sidekiq.redis { |r| r.blpop("done", timeout: 60) }.last }
  check done.sort, [*"1".."20", "retried", "scheduled"].sort
  check Sidekiq::ProcessSet.new.map { |p| p["concurrency"] }, [3]
ensure
  Process.kill("TERM", worker)
  Process.wait(worker)
end

# A worker that ends adds up what it has done.
stats = Sidekiq::Stats.new
check [stats.processed, stats.failed, stats.enqueued, stats.scheduled_size, stats.retry_size, stats.processes_size], [25, 2, 0, 1, 0, 0]
check Sidekiq::DeadSet.new.map(&:klass), ["Broken"]
check Sidekiq::ScheduledSet.new.find_job(later).args, ["later"]
puts "all is well"
