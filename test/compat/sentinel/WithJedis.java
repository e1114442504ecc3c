import java.util.Arrays;
import java.util.stream.Collectors;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.exceptions.JedisException;

/** java WithJedis.java HOST:PORT... writes numbered keys, and prints the name of each acknowledged one. */
public class WithJedis {
  public static void main(String[] args) throws InterruptedException {
    var sentinels = Arrays.stream(args).map(HostAndPort::from).collect(Collectors.toSet());
    var client = RedisSentinelClient.builder().masterName("mymaster").sentinels(sentinels).build();
    for (int number = 1; ; number += 1) {
      try {
        client.set("written:" + number, "1");
        System.out.println("written:" + number);
      } catch (JedisException error) {
        System.err.println(error.getMessage());
      }
      Thread.sleep(20);
    }
  }
}
