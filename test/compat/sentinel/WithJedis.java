import java.util.Arrays;
import java.util.stream.Collectors;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.exceptions.JedisException;

/** java WithJedis.java sentinel|cluster HOST:PORT... writes numbered keys, and prints the name of each acknowledged one. */
public class WithJedis {
  public static void main(String[] args) throws InterruptedException {
    var nodes = Arrays.stream(args).skip(1).map(HostAndPort::from).collect(Collectors.toSet());
    var config = DefaultJedisClientConfig.builder().connectionTimeoutMillis(1000).password(System.getenv("PASSWORD")).build();
    var client = args[0].equals("cluster")
        ? RedisClusterClient.builder().nodes(nodes).clientConfig(config).build()
        : RedisSentinelClient.builder().masterName("mymaster").sentinels(nodes).clientConfig(config).build();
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
