import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.io.Serializable;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import javax.cache.Caching;
import javax.cache.configuration.FactoryBuilder;
import javax.cache.configuration.MutableCacheEntryListenerConfiguration;
import javax.cache.configuration.MutableConfiguration;
import javax.cache.event.CacheEntryCreatedListener;
import javax.cache.event.CacheEntryEvent;
import javax.cache.event.CacheEntryRemovedListener;
import javax.cache.event.CacheEntryUpdatedListener;
import org.redisson.Redisson;
import org.redisson.api.BatchOptions;
import org.redisson.api.FunctionMode;
import org.redisson.api.FunctionResult;
import org.redisson.api.RLock;
import org.redisson.api.RateType;
import org.redisson.api.RedissonClient;
import org.redisson.api.SortOrder;
import org.redisson.api.TransactionOptions;
import org.redisson.api.geo.GeoEntry;
import org.redisson.api.geo.GeoSearchArgs;
import org.redisson.api.geo.GeoUnit;
import org.redisson.api.listener.SetExpiredListener;
import org.redisson.api.map.event.EntryExpiredListener;
import org.redisson.api.options.KeysScanOptions;
import org.redisson.api.options.LocalCachedMapOptions;
import org.redisson.api.stream.StreamAddArgs;
import org.redisson.api.stream.StreamCreateGroupArgs;
import org.redisson.api.stream.StreamReadGroupArgs;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;
import org.redisson.jcache.configuration.RedissonConfiguration;

/** java Uses.java [cluster] URL runs the main documented uses of Redisson, or with `locks` in place of `cluster` only its locks. */
public class Uses {
  interface Job {
    void run() throws Exception;
  }

  static RedissonClient client;
  /** As in Redis Cluster, the keys of a cluster client's transaction need a common hash tag. */
  static String tag;
  static boolean hasFailed;

  public static void main(String[] args) {
    String address = args[args.length - 1];
    var url = URI.create(address);
    var config = new Config();
    boolean isCluster = args[0].equals("cluster");
    tag = isCluster ? "{tag}" : "";
    if (isCluster) config.useClusterServers().addNodeAddress(address);
    else config.useSingleServer().setAddress(address).setDatabase(url.getPath().isEmpty() ? 0 : Integer.parseInt(url.getPath().substring(1)));
    config.setMinCleanUpDelay(1).setMaxCleanUpDelay(1);
    client = Redisson.create(config);
    run("locks", Uses::locks);
    run("semaphores and latches", Uses::synchronizers);
    if (args[0].equals("locks")) System.exit(hasFailed ? 1 : 0);
    run("rate limiter", Uses::rateLimiter);
    run("caches", Uses::caches);
    run("expiry listeners", Uses::expiryListeners);
    run("JCache", Uses::jcache);
    run("queues", Uses::queues);
    run("topics and streams", Uses::messages);
    run("collections", Uses::collections);
    run("filters, counters and places", Uses::summaries);
    run("batches and transactions", Uses::transactions);
    // The clients of `sherd init` may neither restore nor flush functions.
    if (url.getUserInfo() == null) run("functions", Uses::functions);
    run("keys", Uses::keys);
    System.exit(hasFailed ? 1 : 0);
  }

  static void run(String name, Job job) {
    try {
      job.run();
      System.out.println("ok: Redisson's " + name);
    } catch (Exception | AssertionError error) {
      hasFailed = true;
      error.printStackTrace();
    }
  }

  static void expect(Object actual, Object expected) {
    if (!Objects.equals(actual, expected)) throw new AssertionError("expected " + expected + ", got " + actual);
  }

  static void await(Supplier<Object> look, Object expected) throws InterruptedException {
    for (int tries = 0; tries < 600 && !Objects.equals(look.get(), expected); tries += 1) Thread.sleep(50);
    expect(look.get(), expected);
  }

  /** Three threads increment a value by reading and writing it. Without mutual exclusion, updates would be lost. */
  static void excludes(String name, RLock lock) throws Exception {
    var counter = client.<Integer>getBucket("guarded:" + name);
    counter.set(0);
    Callable<Void> work = () -> {
      for (int round = 0; round < 5; round += 1) {
        lock.lock();
        counter.set(counter.get() + 1);
        lock.unlock();
      }
      return null;
    };
    for (var done : Executors.newFixedThreadPool(3).invokeAll(List.of(work, work, work))) done.get();
    expect(counter.get(), 15);
  }

  static void locks() throws Exception {
    excludes("plain", client.getLock("lock"));
    excludes("fair", client.getFairLock("fair lock"));
    excludes("write", client.getReadWriteLock("read-write lock").writeLock());
    excludes("multi", client.getMultiLock(client.getLock("first"), client.getLock("second")));
    var fenced = client.getFencedLock("fenced lock");
    expect(fenced.lockAndGetToken(), 1L);
    fenced.unlock();
  }

  static void synchronizers() throws Exception {
    var semaphore = client.getSemaphore("semaphore");
    semaphore.trySetPermits(1);
    expect(List.of(semaphore.tryAcquire(), semaphore.tryAcquire()), List.of(true, false));
    var waiting = semaphore.acquireAsync();
    semaphore.release();
    waiting.get(30, SECONDS);
    var latch = client.getCountDownLatch("latch");
    latch.trySetCount(1);
    var opened = latch.awaitAsync();
    latch.countDown();
    opened.get(30, SECONDS);
  }

  static void rateLimiter() {
    var limiter = client.getRateLimiter("limiter");
    limiter.trySetRate(RateType.OVERALL, 3, Duration.ofMinutes(10));
    expect(IntStream.range(0, 5).filter(at -> limiter.tryAcquire()).count(), 3L);
  }

  static void caches() throws Exception {
    for (var name : List.of("brief", "lasting")) {
      var ttl = Duration.ofMillis(name.equals("brief") ? 200 : 600_000);
      client.getMapCache("map cache").put(name, 1, ttl.toMillis(), MILLISECONDS);
      client.getMapCacheNative("native map cache").put(name, 1, ttl);
    }
    await(() -> client.getMapCache("map cache").readAllMap(), Map.of("lasting", 1));
    await(() -> client.getMapCacheNative("native map cache").readAllMap(), Map.of("lasting", 1));
    var one = client.getLocalCachedMap(LocalCachedMapOptions.name("near cache"));
    var other = client.getLocalCachedMap(LocalCachedMapOptions.name("near cache"));
    one.put("k", 1);
    expect(other.get("k"), 1);
    one.put("k", 2);
    await(() -> other.get("k"), 2);
  }

  /** The script that removes expired entries stops announcing them when its PUBLISH returns 0. */
  static void expiryListeners() throws Exception {
    var fromMap = ConcurrentHashMap.<Integer>newKeySet();
    var fromSet = ConcurrentHashMap.<Integer>newKeySet();
    var map = client.<Integer, Integer>getMapCache("expiring map");
    var set = client.<Integer>getSetCache("expiring set");
    map.addListener((EntryExpiredListener<Integer, Integer>) event -> fromMap.add(event.getKey()));
    set.addListener((SetExpiredListener<Integer>) value -> fromSet.add(value));
    for (int at = 0; at < 50; at += 1) {
      map.put(at, at, 200, MILLISECONDS);
      set.add(at, 200, MILLISECONDS);
    }
    await(() -> List.of(fromMap.size(), fromSet.size()), List.of(50, 50));
  }

  /** It takes longer than a write, so a write that did not wait for it would return first. */
  static class SlowListener implements Serializable,
      CacheEntryCreatedListener<String, Integer>, CacheEntryUpdatedListener<String, Integer>, CacheEntryRemovedListener<String, Integer> {
    static final Set<String> heard = ConcurrentHashMap.newKeySet();

    void hear(Iterable<CacheEntryEvent<? extends String, ? extends Integer>> events) {
      try {
        Thread.sleep(200);
      } catch (InterruptedException error) {
        throw new IllegalStateException(error);
      }
      for (var event : events) heard.add(event.getEventType().name());
    }

    public void onCreated(Iterable<CacheEntryEvent<? extends String, ? extends Integer>> events) {
      hear(events);
    }

    public void onUpdated(Iterable<CacheEntryEvent<? extends String, ? extends Integer>> events) {
      hear(events);
    }

    public void onRemoved(Iterable<CacheEntryEvent<? extends String, ? extends Integer>> events) {
      hear(events);
    }
  }

  /** A write waits for as many synchronous listeners as its script's PUBLISH has counted, so for none at first. */
  static void jcache() {
    var configuration = RedissonConfiguration.fromInstance(client, new MutableConfiguration<String, Integer>());
    var cache = Caching.getCachingProvider().getCacheManager().createCache("jcache", configuration);
    cache.put("unheard", 1);
    expect(List.of(cache.get("unheard"), cache.remove("unheard")), List.of(1, true));
    var listener = FactoryBuilder.factoryOf(new SlowListener());
    cache.registerCacheEntryListener(new MutableCacheEntryListenerConfiguration<>(listener, null, true, true));
    cache.put("k", 1);
    expect(SlowListener.heard, Set.of("CREATED"));
    cache.put("k", 2);
    expect(SlowListener.heard, Set.of("CREATED", "UPDATED"));
    cache.remove("k");
    expect(SlowListener.heard, Set.of("CREATED", "UPDATED", "REMOVED"));
  }

  @SuppressWarnings("deprecation")
  static void queues() throws Exception {
    var queue = client.<String>getBlockingQueue("queue");
    client.getDelayedQueue(queue).offer("later", 300, MILLISECONDS);
    expect(queue.poll(30, SECONDS), "later");
    var ordered = client.<Integer>getPriorityQueue("priority queue");
    ordered.addAll(List.of(3, 1, 2));
    expect(ordered.poll(), 1);
  }

  static void messages() throws Exception {
    for (var topic : List.of(client.getTopic("topic"), client.getShardedTopic("sharded topic"))) {
      var received = new CompletableFuture<String>();
      topic.addListener(String.class, (channel, message) -> received.complete(message));
      topic.publish("hello");
      expect(received.get(30, SECONDS), "hello");
    }
    var reliable = client.getReliableTopic("reliable topic");
    var received = new CompletableFuture<String>();
    reliable.addListener(String.class, (channel, message) -> received.complete(message));
    reliable.publish("kept");
    expect(received.get(30, SECONDS), "kept");
    var stream = client.<String, String>getStream("stream");
    stream.createGroup(StreamCreateGroupArgs.name("group").makeStream());
    var id = stream.add(StreamAddArgs.entry("field", "value"));
    expect(stream.readGroup("group", "consumer", StreamReadGroupArgs.neverDelivered()), Map.of(id, Map.of("field", "value")));
    expect(stream.ack("group", id), 1L);
  }

  static void collections() {
    var map = client.<Integer, Integer>getMap("map");
    IntStream.range(0, 50).forEach(at -> map.put(at, at));
    expect(new ArrayList<>(map.keySet()).size(), 50);
    var list = client.<String>getList("list", StringCodec.INSTANCE);
    list.addAll(List.of("3", "1"));
    list.add(1, "2");
    expect(list.readSort(SortOrder.ASC), List.of("1", "2", "3"));
    var multimap = client.getSetMultimap("multimap");
    multimap.putAll("k", List.of(1, 2));
    expect(multimap.removeAll("k"), Set.of(1, 2));
    var ranking = client.getScoredSortedSet("ranking");
    ranking.addAll(Map.of("a", 2.5, "b", 1.0));
    expect(ranking.revRank("a"), 0);
  }

  static void summaries() {
    var filter = client.getBloomFilter("filter");
    filter.tryInit(10_000, 0.001);
    filter.add("member");
    expect(List.of(filter.contains("member"), filter.contains("stranger")), List.of(true, false));
    var visitors = client.getHyperLogLog("visitors");
    visitors.addAll(List.of("a", "b", "a"));
    expect(visitors.count(), 2L);
    expect(client.getIdGenerator("ids").nextId(), 1L);
    var places = client.<String>getGeo("places");
    places.add(new GeoEntry(13.36, 38.11, "Palermo"), new GeoEntry(15.08, 37.5, "Catania"));
    expect(places.search(GeoSearchArgs.from(15, 37).radius(100, GeoUnit.KILOMETERS)), List.of("Catania"));
  }

  static void transactions() {
    var batch = client.createBatch(BatchOptions.defaults().executionMode(BatchOptions.ExecutionMode.IN_MEMORY_ATOMIC));
    batch.getAtomicLong(tag + "a").addAndGetAsync(2);
    batch.getAtomicLong(tag + "b").addAndGetAsync(3);
    expect(batch.execute().getResponses(), List.of(2L, 3L));
    var transaction = client.createTransaction(TransactionOptions.defaults().timeout(60, SECONDS));
    transaction.getMap(tag + "accounts").put("ada", 10);
    transaction.getBucket(tag + "last change").set("ada");
    transaction.commit();
    expect(client.getMap(tag + "accounts").get(client.getBucket(tag + "last change").get()), 10);
  }

  static void functions() {
    var functions = client.getFunction(StringCodec.INSTANCE);
    functions.load("counters", "redis.register_function('add', function(keys, args) return redis.call('incrby', keys[1], args[1]) end)");
    expect(functions.call(FunctionMode.WRITE, "add", FunctionResult.LONG, List.<Object>of("sum"), "5"), 5L);
    expect(functions.list().get(0).getFunctions().get(0).getName(), "add");
    byte[] dump = functions.dump();
    functions.delete("counters");
    functions.restore(dump);
    expect(functions.stats().getEngines().get("LUA").getFunctions(), 1L);
    functions.flush();
  }

  static void keys() {
    IntStream.range(0, 20).forEach(at -> client.getBucket("found:" + at).set(at));
    expect(client.getKeys().getKeysStream(KeysScanOptions.defaults().pattern("found:*")).count(), 20L);
    var bucket = client.getBucket("found:0");
    var copy = client.getBucket("restored");
    copy.restore(bucket.dump());
    expect(copy.get(), 0);
    expect(client.getKeys().deleteByPattern("found:*"), 20L);
  }
}
