# sidekiq -r ./with_sidekiq.rb enqueues the jobs of the standard input, and runs them. See test/harness/network/queue-program.ts.
require "sidekiq"
require_relative "requests"

$stdout.sync = true
Redis.silence_deprecations = true if defined?(Redis)

class Work
  include Sidekiq::Worker

  def perform(job)
    Sidekiq.redis { |redis| redis.incr("count:Sidekiq") }
    print "ran #{job}\n"
  end
end

Sidekiq.configure_server do |config|
  config.logger.level = Logger::WARN
  config.error_handlers << proc { |error| print "error #{error.inspect}\n" }
  config.on(:startup) do
    Thread.new { serve_requests(Sidekiq.redis_pool) { |job| Work.perform_async(job) } }
  end
end
