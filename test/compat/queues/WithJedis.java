import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.util.concurrent.Executors;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.exceptions.JedisException;

/** Pushes the jobs of the standard input onto a list, and pops them. See test/harness/network/queue-program.ts. */
public class WithJedis {
  static final int WORKERS = 2;
  static final RedisClient CLIENT = RedisClient.create(URI.create(System.getenv("REDIS_URL")));

  public static void main(String[] args) {
    var threads = Executors.newCachedThreadPool();
    var producer = Executors.newSingleThreadExecutor();
    for (int worker = 0; worker < WORKERS; worker += 1) {
      threads.execute(() -> {
        while (true) attempt(WithJedis::work);
      });
    }
    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
      var words = line.split(" ");
      if (words.length == 1) producer.execute(() -> attempt(() -> push(line)));
      else threads.execute(() -> System.out.println((attempt(() -> write(words)) ? "wrote " : "failed ") + words[1]));
    });
  }

  static void push(String job) {
    CLIENT.lpush("jobs:Jedis", job);
    System.out.println("pushed " + job);
  }

  static void work() {
    var popped = CLIENT.brpop(1, "jobs:Jedis");
    if (popped == null) return;
    System.out.println("ran " + popped.get(1));
    CLIENT.incr("count:Jedis");
  }

  static void write(String[] words) {
    if (words[0].equals("SET")) CLIENT.set(words[1], words[2]);
    else CLIENT.incr(words[1]);
  }

  static boolean attempt(Runnable action) {
    try {
      action.run();
      return true;
    } catch (JedisException error) {
      System.out.println("error " + error);
      return false;
    }
  }
}
