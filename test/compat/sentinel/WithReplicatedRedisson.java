import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RBlockingQueue;
import org.redisson.api.RedissonClient;
import org.redisson.client.RedisException;
import org.redisson.config.Config;

/**
 * java WithReplicatedRedisson.java HOST:PORT... passes jobs through a queue, and exits if one is lost. It then writes
 * numbered keys, and prints the name of each acknowledged one.
 */
public class WithReplicatedRedisson {
  /** The jobs span many polls of the roles, and the consumer is blocked during most of them. */
  static void passJobs(RedissonClient client) throws Exception {
    RBlockingQueue<Integer> queue = client.getBlockingQueue("jobs");
    var lock = client.getLock("producer");
    for (int job = 0; job < 137; job += 1) {
      CompletableFuture<Integer> taken = queue.takeAsync().toCompletableFuture();
      Thread.sleep(30);
      lock.lock();
      queue.add(job);
      lock.unlock();
      if (taken.get(15, TimeUnit.SECONDS) != job) throw new AssertionError("job " + job + " is out of order");
    }
  }

  public static void main(String[] args) throws InterruptedException {
    var config = new Config();
    var servers = config.useReplicatedServers().setScanInterval(200);
    for (String address : args) servers.addNodeAddress("redis://" + address);
    var client = Redisson.create(config);
    try {
      passJobs(client);
    } catch (Exception | AssertionError error) {
      error.printStackTrace();
      System.exit(1);
    }
    for (int number = 1; ; number += 1) {
      try {
        client.getAtomicLong("written:" + number).set(1);
        System.out.println("written:" + number);
      } catch (RedisException error) {
        System.err.println(error.getMessage());
      }
      Thread.sleep(20);
    }
  }
}
