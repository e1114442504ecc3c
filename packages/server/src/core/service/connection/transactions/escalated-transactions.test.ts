import { expect, test } from "vitest";
import { errorReply } from "../../../execution/commands/index.ts";
import type { Shown } from "../testing/fake-client.ts";
import { world } from "../testing/world.ts";

const two = { shards: 2, nodes: [{ clusterPort: 7379 }, { clusterPort: 7380 }] };

test("a key whose WATCH got MOVED is not watched, so it does not conflict with other slots", () => {
  const { connections, another } = world(two);
  const client = another(true);
  expect(client.ask("WATCH", "foo")).toBe("-MOVED 12182 127.0.0.1:7380");
  expect(client.connection.usage.watched).toBe(0);
  expect(connections.input.reservedBytes).toBe(0);
  expect(client.ask("WATCH", "bar")).toBe("OK");
  client.ask("MULTI");
  client.ask("SET", "bar", "1");
  expect(client.ask("EXEC")).toEqual(["OK"]);
});

test("a WATCH of another slot, pipelined after one that fails, waits for that reply and then succeeds", () => {
  const { node, another } = world({ manual: true });
  const [client, other] = [another(true), another(true)];
  node.reply = ({ args }) => (args[0]?.[0] === 0x66 ? errorReply("CLUSTERDOWN", "The shard has no leader") : undefined);
  client.pipeline(["WATCH", "foo"], ["WATCH", "bar"], ["MULTI"], ["SET", "bar", "mine"], ["EXEC"]);
  expect(node.executed).toEqual(["watch"]);
  node.answer();
  node.iterate();
  expect(node.executed).toEqual(["watch", "watch"]);
  node.answer();
  other.send("SET", "bar", "other");
  node.answer();
  node.iterate();
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual(["-CLUSTERDOWN The shard has no leader", "OK", "OK", "QUEUED", null]);
});

test("of two slots that are both watched the second is still escalated, also when it is pipelined", () => {
  const { node, another } = world({ manual: true });
  const client = another(true);
  client.pipeline(["WATCH", "foo"], ["WATCH", "bar"], ["UNWATCH"], ["WATCH", "bar"]);
  node.answerAll();
  node.iterate();
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual(["OK", expect.stringMatching(/^-CROSSSLOT/), "OK", "OK"]);
});

test("UNWATCH before the reply to a failing WATCH releases the memory only once", () => {
  const { node, connections, client } = world({ manual: true });
  node.reply = () => errorReply("CLUSTERDOWN", "The shard has no leader");
  client.pipeline(["WATCH", "foo"], ["UNWATCH"]);
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual(["-CLUSTERDOWN The shard has no leader", "OK"]);
  expect(connections.input.reservedBytes).toBe(0);
});

test("an EXEC that ACL rules deny ends the transaction, so later commands are not queued", () => {
  const { client } = world();
  client.ask("ACL", "SETUSER", "app", "on", "nopass", "~*", "&*", "+@all", "-exec");
  client.ask("AUTH", "app", "x");
  client.ask("MULTI");
  expect(client.ask("SET", "k", "v")).toBe("QUEUED");
  expect(client.ask("EXEC")).toBe(
    "-EXECABORT Transaction discarded because of: NOPERM User app has no permissions to run the 'exec' command",
  );
  expect(client.ask("PING")).toBe("PONG");
  expect(client.ask("GET", "k")).toBeNull();
});

test("every rejected EXEC is EXECABORT, and ends the transaction", () => {
  const { client, connections } = world();
  const refused = (): Shown => {
    const reply = client.ask("EXEC");
    expect(client.connection.usage.queued).toBe(-1);
    return reply;
  };
  client.ask("SUBSCRIBE", "c");
  expect(refused()).toMatch(/^-EXECABORT Transaction discarded because of: Can't execute 'exec'/);
  client.ask("RESET");
  client.ask("MULTI");
  connections.access.update([{ name: "default", rules: "on >secret ~* &* +@all" }], true);
  client.connection.user = undefined;
  expect(refused()).toBe("-EXECABORT Transaction discarded because of: NOAUTH Authentication required.");
});
