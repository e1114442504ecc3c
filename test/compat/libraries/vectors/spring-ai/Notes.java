import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.springframework.ai.document.Document;
import org.springframework.ai.embedding.Embedding;
import org.springframework.ai.embedding.EmbeddingModel;
import org.springframework.ai.embedding.EmbeddingRequest;
import org.springframework.ai.embedding.EmbeddingResponse;
import org.springframework.ai.vectorstore.SearchRequest;
import org.springframework.ai.vectorstore.redis.RedisVectorStore;
import org.springframework.ai.vectorstore.redis.RedisVectorStore.MetadataField;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisPooled;

/** java Notes.java NOTES STEPS ALGORITHM... is like main.py, for Spring AI's vector store. */
public class Notes {
  record Note(String id, String user, int year, String place, String text) {
    Document toDocument() {
      return new Document(id, text, Map.of("user", user, "year", year));
    }
  }

  static final ObjectMapper JSON = new ObjectMapper();
  static final String FOOD = "Which food makes me ill?", PET = "Where is the cat?";
  static final EmbeddingModel MODEL = new Model();
  static List<Note> notes;
  static RedisVectorStore store;

  static class Model implements EmbeddingModel {
    public EmbeddingResponse call(EmbeddingRequest request) {
      try {
        var connection = URI.create("http://127.0.0.1:8000/v1/embeddings").toURL().openConnection();
        connection.setDoOutput(true);
        JSON.writeValue(connection.getOutputStream(), Map.of("input", request.getInstructions()));
        var embeddings = new ArrayList<Embedding>();
        for (var item : JSON.readTree(connection.getInputStream()).get("data")) {
          embeddings.add(new Embedding(JSON.treeToValue(item.get("embedding"), float[].class), embeddings.size()));
        }
        return new EmbeddingResponse(embeddings);
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    }

    public float[] embed(Document document) {
      return embed(document.getText());
    }
  }

  public static void main(String[] args) throws Exception {
    notes = List.of(JSON.readValue(new File(args[0]), Note[].class));
    // The default timeout of 2 s would end a failover.
    var config = DefaultJedisClientConfig.builder().timeoutMillis(90_000).build();
    try (var jedis = new JedisPooled(new HostAndPort("127.0.0.1", 6379), config)) {
      for (String name : List.of(args).subList(2, args.length)) {
        store = RedisVectorStore.builder(jedis, MODEL)
            .indexName("spring-" + name)
            .prefix("spring-" + name + ":")
            .vectorAlgorithm(RedisVectorStore.Algorithm.valueOf(name))
            .metadataFields(MetadataField.tag("user"), MetadataField.numeric("year"))
            .initializeSchema(true)
            .build();
        store.afterPropertiesSet();
        Map<String, Runnable> steps = Map.of("write", Notes::write, "check", Notes::check, "change", Notes::change);
        for (String step : args[1].split(",")) steps.get(step).run();
        System.out.println("ok: " + name);
      }
    }
  }

  static void write() {
    store.add(notes.stream().map(Note::toDocument).toList());
  }

  static void check() {
    Document best = store.similaritySearch(FOOD).get(0);
    expect(List.of(best.getText(), best.getMetadata().get("user")), List.of(notes.get(0).text(), "ann"));
    float[] question = MODEL.embed(FOOD), answer = MODEL.embed(best);
    double cosine = 0;
    for (int at = 0; at < question.length; at++) cosine += question[at] * answer[at];
    if (Math.abs(best.getScore() - (1 + cosine) / 2) > 1e-4) throw new AssertionError(best + " at cosine " + cosine);
    expect(nearest(PET, 2, null), List.of("cat", "dog"));
    expect(nearest(PET, 9, "user == 'ann' && year < 2021"), List.of("dog", "nuts"));
    expect(nearest(PET, 9, "user nin ['ann'] || year == 2020"), List.of("cat", "dog", "music"));
  }

  static void change() {
    store.delete(List.of("cat"));
    store.add(List.of(new Note("nuts", "ann", 2019, "", "I fly to Tokyo in May").toDocument()));
    expect(nearest(PET, 1, null), List.of("dog"));
    expect(nearest("Any travel plans for Japan?", 1, null), List.of("nuts"));
    store.delete("user == 'ann'");
    expect(nearest(PET, 9, null), List.of("music"));
  }

  static List<String> nearest(String question, int count, String filter) {
    var request = SearchRequest.builder().query(question).topK(count).filterExpression(filter).build();
    return store.similaritySearch(request).stream().map(Document::getId).toList();
  }

  static void expect(Object found, Object expected) {
    if (!Objects.equals(found, expected)) throw new AssertionError(found + " instead of " + expected);
  }
}
