import org.redisson.Redisson;
import org.redisson.client.RedisException;
import org.redisson.config.Config;

/** java WithRedisson.java HOST:PORT... writes numbered keys, and prints the name of each acknowledged one. */
public class WithRedisson {
  public static void main(String[] args) throws InterruptedException {
    var config = new Config();
    config.setPassword(System.getenv("PASSWORD"));
    var servers = config.useSentinelServers().setMasterName("mymaster").setConnectTimeout(1000).setTimeout(1000).setRetryAttempts(0);
    for (String address : args) servers.addSentinelAddress("redis://" + address);
    var client = Redisson.create(config);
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
