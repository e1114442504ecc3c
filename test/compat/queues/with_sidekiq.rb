# sidekiq -r ./with_sidekiq.rb enqueues the jobs of the standard input, and runs them. See test/harness/network/queue-program.ts.
require "sidekiq"

$stdout.sync = true
Redis.silence_deprecations = true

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
    Thread.new do
      $stdin.each_line(chomp: true) do |job|
        Work.perform_async(job)
        print "pushed #{job}\n"
      rescue StandardError => error
        print "error #{error.inspect}\n"
      end
    end
  end
end
