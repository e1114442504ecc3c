import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisException;
import java.io.BufferedReader;
import java.io.InputStreamReader;

/** Pushes the jobs of the standard input onto a list, and pops them. See test/harness/network/queue-program.ts. */
public class WithLettuce {
  static final int WORKERS = 4;

  public static void main(String[] args) {
    var client = RedisClient.create(System.getenv("REDIS_URL"));
    var shared = client.connect();
    for (int worker = 0; worker < WORKERS; worker += 1) {
      var own = client.connect().sync();
      new Thread(() -> {
        while (true) {
          try {
            var job = own.brpop(1, "jobs:Lettuce");
            if (job == null || !job.hasValue()) continue;
            shared.sync().incr("count:Lettuce");
            System.out.println("ran " + job.getValue());
          } catch (RedisException error) {
            System.out.println("error " + error);
          }
        }
      }).start();
    }
    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(job ->
        shared.async().lpush("jobs:Lettuce", job).whenComplete((length, error) ->
            System.out.println(error == null ? "pushed " + job : "error " + error)));
  }
}
