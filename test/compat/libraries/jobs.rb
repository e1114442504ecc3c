# ruby jobs.rb URL enqueues jobs, and starts a Sidekiq process that loads this file and runs them.
require "sidekiq"
require "sidekiq/api"
require "timeout"

Redis.silence_deprecations = true

class Add
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform(one, other)
    raise "the first try" if one == 4 && Sidekiq.redis { |redis| redis.incr("tries") } == 1
    Sidekiq.redis { |redis| redis.rpush("sums", one + other) }
  end
end

def expect(actual, expected)
  raise "expected #{expected.inspect}, got #{actual.inspect}" unless actual == expected
end

def wait_until
  Timeout.timeout(120) { sleep 0.1 until yield }
end

# Sidekiq's heartbeat goes on during its shutdown, and could register the process again after it has left.
module LastHeartbeat
  LOCK = Mutex.new

  def heartbeat
    LOCK.synchronize { super unless @has_left }
  end

  def clear_heartbeat
    LOCK.synchronize do
      @has_left = true
      super
    end
  end
end

if Sidekiq.server?
  Sidekiq::Launcher.prepend(LastHeartbeat)
  Sidekiq.options[:poll_interval_average] = 0.5
else
  ENV["REDIS_URL"] = ARGV[0]
  Add.perform_async(0, 1)
  Add.set(queue: "urgent").perform_async(1, 1)
  Add.perform_in(1, 2, 1)
  Sidekiq::Client.push_bulk("class" => Add, "queue" => "low", "args" => [[3, 1], [4, 1]])
  Add.set(queue: "unwanted").perform_async(9, 1)
  expect(Sidekiq::Stats.new.enqueued, 5)
  Sidekiq::Queue.new("unwanted").clear

  # The process waits for all of its queues with one BRPOP.
  server = spawn("sidekiq", "-r", File.expand_path(__FILE__), "-c", "3", "-q", "urgent", "-q", "default", "-q", "low")
  begin
    wait_until { Sidekiq.redis { |redis| redis.llen("sums") } >= 5 && Sidekiq::ProcessSet.new.size == 1 }
  ensure
    Process.kill("TERM", server)
    Process.wait(server)
  end
  expect(Sidekiq.redis { |redis| redis.lrange("sums", 0, -1) }.sort, %w[1 2 3 4 5])
  stats = Sidekiq::Stats.new
  expect([stats.enqueued, stats.scheduled_size, stats.retry_size, stats.processes_size], [0, 0, 0, 0])
  puts "ok: Sidekiq"
end
