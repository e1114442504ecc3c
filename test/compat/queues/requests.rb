# Serves the standard input. The block enqueues a job. See test/harness/network/queue-program.ts.
def serve_requests(pool)
  jobs = Queue.new
  Thread.new do
    loop do
      job = jobs.pop
      yield job
      print "pushed #{job}\n"
    rescue StandardError => error
      print "error #{error.inspect}\n"
    end
  end
  $stdin.each_line do |line|
    words = line.split
    words.one? ? jobs.push(words.first) : Thread.new { serve_write(pool, *words) }
  end
end

def serve_write(pool, command, key, *args)
  pool.with { |redis| redis.call(command, key, *args) }
  print "wrote #{key}\n"
rescue StandardError => error
  print "error #{error.inspect}\nfailed #{key}\n"
end
