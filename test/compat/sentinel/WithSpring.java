import io.lettuce.core.ReadFrom;
import java.time.Duration;
import java.util.Set;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;

/** java WithSpring.java HOST:PORT... writes numbered keys, and prints the name of each one that it has read back. */
public class WithSpring {
  public static void main(String[] args) throws InterruptedException {
    var client = LettuceClientConfiguration.builder()
        .readFrom(ReadFrom.REPLICA_PREFERRED)
        .commandTimeout(Duration.ofSeconds(5))
        .build();
    var factory = new LettuceConnectionFactory(new RedisSentinelConfiguration("mymaster", Set.of(args)), client);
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
