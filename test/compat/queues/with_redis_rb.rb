# Pushes the jobs of the standard input onto a list, and pops them. See test/harness/network/queue-program.ts.
require "connection_pool"
require "redis"
require_relative "requests"

WORKERS = 2

$stdout.sync = true

WORKERS.times do
  Thread.new(Redis.new) do |redis|
    loop do
      _, job = redis.brpop("jobs:redis-rb", timeout: 1)
      next unless job

      print "ran #{job}\n"
      redis.incr("count:redis-rb")
    rescue Redis::BaseError => error
      print "error #{error.inspect}\n"
    end
  end
end

pool = ConnectionPool.new { Redis.new }
serve_requests(pool) { |job| pool.with { |redis| redis.lpush("jobs:redis-rb", job) } }
