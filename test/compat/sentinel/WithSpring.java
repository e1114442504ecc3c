import io.lettuce.core.ClientOptions;
import io.lettuce.core.ReadFrom;
import io.lettuce.core.SocketOptions;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;

/** java WithSpring.java READ-FROM HOST:PORT... does the same as WithLettuce.java, through Spring Data Redis. */
public class WithSpring {
  public static void main(String[] args) throws InterruptedException {
    var socket = SocketOptions.builder()
        .connectTimeout(Duration.ofMillis(500))
        .tcpUserTimeout(SocketOptions.TcpUserTimeoutOptions.builder().enable().tcpUserTimeout(Duration.ofSeconds(2)).build())
        .build();
    var client = LettuceClientConfiguration.builder()
        .clientOptions(ClientOptions.builder().socketOptions(socket).build())
        .commandTimeout(Duration.ofSeconds(2));
    if (!args[0].equals("unset")) client.readFrom(ReadFrom.valueOf(args[0]));
    var sentinels = new LinkedHashSet<>(List.of(args).subList(1, args.length));
    var servers = new RedisSentinelConfiguration("mymaster", sentinels);
    servers.setPassword(System.getenv("PASSWORD"));
    var factory = new LettuceConnectionFactory(servers, client.build());
    factory.afterPropertiesSet();
    var values = new StringRedisTemplate(factory).opsForValue();
    for (int number = 1; ; number += 1) {
      var key = "written:" + number;
      try {
        values.set(key, "1");
        if (!"1".equals(values.get(key))) throw new AssertionError(key + " was not read back");
        System.out.println(key);
      } catch (DataAccessException error) {
        System.err.println(error.getMessage());
      }
      Thread.sleep(20);
    }
  }
}
