import io.lettuce.core.RedisClient;
import io.lettuce.core.TrackingArgs;
import io.lettuce.core.support.caching.CacheAccessor;
import io.lettuce.core.support.caching.ClientSideCaching;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.data.redis.listener.ChannelTopic;
import org.springframework.data.redis.listener.PatternTopic;
import org.springframework.data.redis.listener.RedisMessageListenerContainer;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.data.redis.RedisIndexedSessionRepository;
import org.springframework.session.data.redis.config.ConfigureNotifyKeyspaceEventsAction;
import org.springframework.session.events.AbstractSessionEvent;
import org.springframework.session.events.SessionCreatedEvent;
import org.springframework.session.events.SessionDeletedEvent;
import org.springframework.session.events.SessionExpiredEvent;

/** java Notifications.java URL runs Spring Session with its events, and Lettuce's client-side cache. */
public class Notifications {
  public static void main(String[] args) throws InterruptedException {
    String url = args[0];
    useSessionEvents(url);
    System.out.println("ok: Spring Session with events");
    useCache(url);
    System.out.println("ok: Lettuce's cache");
  }

  /** Sets up what `@EnableRedisIndexedHttpSession` does, which includes turning the notifications on. */
  static void useSessionEvents(String url) throws InterruptedException {
    var connections = new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(url));
    connections.afterPropertiesSet();
    var template = new RedisTemplate<String, Object>();
    template.setConnectionFactory(connections);
    template.setKeySerializer(RedisSerializer.string());
    template.setHashKeySerializer(RedisSerializer.string());
    template.afterPropertiesSet();
    try (var connection = connections.getConnection()) {
      new ConfigureNotifyKeyspaceEventsAction().configure(connection);
    }
    BlockingQueue<Object> events = new LinkedBlockingQueue<>();
    var sessions = new RedisIndexedSessionRepository(template);
    sessions.setDatabase(connections.getDatabase());
    sessions.setApplicationEventPublisher(events::add);
    var listeners = new RedisMessageListenerContainer();
    listeners.setConnectionFactory(connections);
    listeners.addMessageListener(sessions, new ChannelTopic(sessions.getSessionDeletedChannel()));
    listeners.addMessageListener(sessions, new ChannelTopic(sessions.getSessionExpiredChannel()));
    listeners.addMessageListener(sessions, new PatternTopic(sessions.getSessionCreatedChannelPrefix() + "*"));
    listeners.afterPropertiesSet();
    listeners.start();
    try {
      String deleted = create(sessions, Duration.ofMinutes(10));
      expect(events, SessionCreatedEvent.class, deleted);
      sessions.deleteById(deleted);
      expect(events, SessionDeletedEvent.class, deleted);
      String expiring = create(sessions, Duration.ofSeconds(2));
      expect(events, SessionCreatedEvent.class, expiring);
      expect(events, SessionExpiredEvent.class, expiring);
    } finally {
      listeners.stop();
      connections.destroy();
    }
  }

  static <S extends Session> String create(SessionRepository<S> sessions, Duration lifetime) {
    S session = sessions.createSession();
    session.setMaxInactiveInterval(lifetime);
    sessions.save(session);
    return session.getId();
  }

  static void expect(BlockingQueue<Object> events, Class<?> kind, String id) throws InterruptedException {
    Object event = events.poll(20, TimeUnit.SECONDS);
    if (!kind.isInstance(event) || !((AbstractSessionEvent) event).getSessionId().equals(id)) {
      throw new AssertionError("expected " + kind.getSimpleName() + " of " + id + ", got " + event);
    }
  }

  static void useCache(String url) throws InterruptedException {
    try (var client = RedisClient.create(url)) {
      var writer = client.connect().sync();
      var cached = new ConcurrentHashMap<String, String>();
      var frontend = ClientSideCaching.enable(CacheAccessor.forMap(cached), client.connect(), TrackingArgs.Builder.enabled());
      for (String value : new String[] {"old", "new"}) {
        writer.set("cached", value);
        for (int tries = 0; !value.equals(cached.get("cached")); tries += 1) {
          if (tries == 1000) throw new AssertionError("the cache has " + cached + ", not " + value);
          frontend.get("cached");
          Thread.sleep(10);
        }
      }
      // A failover flushes the cache with the same message. The clients of `sherd init` may not send FLUSHALL.
      if (url.contains("@")) writer.flushdb();
      else writer.flushall();
      for (int tries = 0; !cached.isEmpty(); tries += 1) {
        if (tries == 1000) throw new AssertionError("the cache still has " + cached + " after the flush");
        Thread.sleep(10);
      }
    }
  }
}
