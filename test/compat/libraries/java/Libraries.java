import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.IntStream;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.data.redis.RedisSessionRepository;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.Transaction;

/** java Libraries.java URL runs the main documented use of Jedis and Spring Session. */
public class Libraries {
  public static void main(String[] args) {
    String url = args[0];
    useJedis(url);
    System.out.println("ok: Jedis");
    useSpringSession(url);
    System.out.println("ok: Spring Session");
  }

  static void expect(Object actual, Object expected) {
    if (!Objects.equals(actual, expected)) throw new AssertionError("expected " + expected + ", got " + actual);
  }

  static void useJedis(String url) {
    try (RedisClient client = RedisClient.create(URI.create(url))) {
      client.mset("account:a", "20", "account:b", "0");
      IntStream.range(0, 4).parallel().forEach(worker -> transfer(url, 5));
      expect(client.mget("account:a", "account:b"), List.of("0", "20"));

      try (var pipeline = client.pipelined()) {
        pipeline.sadd("tags:a", "x", "y");
        pipeline.sadd("tags:b", "y", "z");
        pipeline.sinterstore("tags:both", "tags:a", "tags:b");
        var both = pipeline.smembers("tags:both");
        pipeline.sync();
        expect(both.get(), Set.of("y"));
      }

      String script = client.scriptLoad("return redis.call('rpush', KEYS[2], redis.call('get', KEYS[1]))");
      expect(client.evalsha(script, 2, "account:b", "history"), 1L);
      expect(client.blpop(1, "nothing", "history"), List.of("history", "20"));
    }
  }

  /** Moves one unit at a time with optimistic locking. Without a working WATCH, some updates would be lost. */
  static void transfer(String url, int units) {
    try (Jedis jedis = new Jedis(URI.create(url))) {
      while (units > 0) {
        jedis.watch("account:a", "account:b");
        List<String> balances = jedis.mget("account:a", "account:b");
        Transaction transaction = jedis.multi();
        transaction.set("account:a", String.valueOf(Integer.parseInt(balances.get(0)) - 1));
        transaction.set("account:b", String.valueOf(Integer.parseInt(balances.get(1)) + 1));
        if (transaction.exec() != null) units -= 1;
      }
    }
  }

  /** Uses Spring's defaults: the Lettuce client, and the repository that needs no keyspace notifications. */
  static void useSpringSession(String url) {
    var connections = new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(url));
    connections.afterPropertiesSet();
    try {
      var template = new RedisTemplate<String, Object>();
      template.setConnectionFactory(connections);
      template.setKeySerializer(RedisSerializer.string());
      template.setHashKeySerializer(RedisSerializer.string());
      template.afterPropertiesSet();
      useSessions(new RedisSessionRepository(template));
    } finally {
      connections.destroy();
    }
  }

  static <S extends Session> void useSessions(SessionRepository<S> sessions) {
    S session = sessions.createSession();
    session.setAttribute("user", "anne");
    session.setMaxInactiveInterval(Duration.ofMinutes(10));
    sessions.save(session);
    // Each login renames the session's key to a random name, which is usually in another shard.
    for (int login = 0; login < 10; login += 1) {
      String before = session.getId();
      session.changeSessionId();
      sessions.save(session);
      expect(sessions.findById(before), null);
      expect(sessions.findById(session.getId()).getAttribute("user"), "anne");
    }
    sessions.deleteById(session.getId());
    expect(sessions.findById(session.getId()), null);
  }
}
