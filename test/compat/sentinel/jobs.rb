# SENTINELS="HOST:PORT ..." sidekiq -r ./jobs.rb enqueues numbered jobs and runs them. Each writes a key and prints its name.
require "sidekiq"

$stdout.sync = true
Redis.silence_deprecations = true

class Write
  include Sidekiq::Worker

  def perform(key)
    Sidekiq.redis { |redis| redis.set(key, 1) }
    puts key
  end
end

Sidekiq.configure_server do |config|
  sentinels = ENV.fetch("SENTINELS").split.map { |address| %i[host port].zip(address.split(":")).to_h }
  config.redis = { url: "redis://mymaster", sentinels: sentinels, role: :master, password: ENV["PASSWORD"], connect_timeout: 1, network_timeout: 2 }
  config.logger.level = Logger::WARN
  config.on(:startup) do
    Thread.new do
      (1..).each do |number|
        Write.perform_async("written:#{number}")
      rescue Redis::BaseError => error
        warn error.message
      ensure
        sleep 0.02
      end
    end
  end
end
