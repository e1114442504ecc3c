import io.lettuce.core.ClientOptions;
import io.lettuce.core.ReadFrom;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SocketOptions;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.CancellationException;

/**
 * java WithLettuce.java READ-FROM HOST:PORT... writes numbered keys, and prints the name of each one that it has read
 * back. READ-FROM is a name such as replicaPreferred, or "unset" for a plain connection.
 */
public class WithLettuce {
  public static void main(String[] args) throws InterruptedException {
    var sentinels = String.join(",", Arrays.copyOfRange(args, 1, args.length));
    var login = System.getenv("PASSWORD") == null ? "" : System.getenv("PASSWORD") + "@";
    var commands = connect(RedisURI.create("redis-sentinel://" + login + sentinels + "?timeout=2s#mymaster"), args[0]).sync();
    for (int number = 1; ; number += 1) {
      var key = "written:" + number;
      try {
        commands.set(key, "1");
        if (!"1".equals(commands.get(key))) throw new AssertionError(key + " was not read back");
        System.out.println(key);
      } catch (RedisException | CancellationException error) {
        // Lettuce cancels the commands that wait for the former master.
        System.err.println(error);
      }
      Thread.sleep(20);
    }
  }

  static StatefulRedisConnection<String, String> connect(RedisURI uri, String readFrom) {
    var client = RedisClient.create();
    var socket = SocketOptions.builder()
        .connectTimeout(Duration.ofMillis(500))
        .tcpUserTimeout(SocketOptions.TcpUserTimeoutOptions.builder().enable().tcpUserTimeout(Duration.ofSeconds(2)).build())
        .build();
    client.setOptions(ClientOptions.builder().socketOptions(socket).build());
    if (readFrom.equals("unset")) return client.connect(uri);
    var connection = MasterReplica.connect(client, StringCodec.UTF8, uri);
    connection.setReadFrom(ReadFrom.valueOf(readFrom));
    return connection;
  }
}
