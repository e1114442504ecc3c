import { expect, test } from "vitest";
import { ADMISSION_LIMITS } from "../../execution/admission/index.ts";
import type { ServerInfo } from "../admin/index.ts";
import type { FakeClient } from "./testing/fake-client.ts";
import type { FakeNodeOptions } from "./testing/fake-node.ts";
import { type World, world } from "./testing/world.ts";
import { TRANSACTION_LOCAL_MS_MAX } from "./transactions/queued.ts";

/** The simulated duration of INFO cpu and PUBLISH. */
function busy(tookMs: number, options: FakeNodeOptions = {}): World {
  let nowMs = 0;
  const cpu = (): ReturnType<ServerInfo["cpu"]> => {
    nowMs += tookMs;
    return { userSeconds: 0, systemSeconds: 0 };
  };
  const it = world(options, { cpu, uptimeMs: () => nowMs });
  const { node } = it;
  const publish = node.pubsub.publish.bind(node.pubsub);
  node.clockMs = () => nowMs;
  node.pubsub.publish = (published) => {
    nowMs += tookMs;
    publish(published);
  };
  return it;
}

/** Returns the number of replies that each client has received since the last call. */
const got = (...clients: readonly FakeClient[]): number[] => clients.map((client) => client.take().length);

test("expensive local commands have a time budget per iteration, and then queue fairly", () => {
  const { node, client, another } = busy(ADMISSION_LIMITS.iterationMs);
  const other = another();
  client.sendRaw("INFO cpu\r\n".repeat(4));
  other.sendRaw("INFO cpu\r\nPING\r\n");
  // One command uses up the time budget of an event-loop iteration.
  expect(got(client, other)).toEqual([1, 0]);
  const rounds: number[][] = [];
  for (let passes = 0; passes < 5; passes += 1) {
    node.iterate();
    rounds.push(got(client, other));
  }
  expect(rounds).toEqual([
    [1, 0],
    [0, 2],
    [1, 0],
    [1, 0],
    [0, 0],
  ]);
});

test("fast commands and shard commands do not wait for expensive local commands", () => {
  const { client, another } = busy(ADMISSION_LIMITS.iterationMs);
  client.sendRaw("INFO cpu\r\n".repeat(4));
  const other = another();
  expect(other.ask("PING")).toBe("PONG");
  other.send("SET", "k", "v");
  expect(got(other)).toEqual([1]);
});

test("an EXEC with expensive local commands is expensive", () => {
  const { node, client, another } = busy(ADMISSION_LIMITS.iterationMs);
  client.sendRaw("INFO cpu\r\nINFO cpu\r\n");
  const other = another();
  other.sendRaw("MULTI\r\nINFO cpu\r\nPING\r\nEXEC\r\nMULTI\r\nPING\r\nEXEC\r\n");
  expect(got(client, other)).toEqual([1, 3]);
  node.iterate();
  expect(got(client, other)).toEqual([1, 0]);
  node.iterate();
  expect(got(client, other)).toEqual([0, 4]);
});

test("a connection that closes while it is queued gives its time slice to the others", () => {
  const { node, client, another } = busy(ADMISSION_LIMITS.iterationMs);
  const [gone, last] = [another(), another()];
  for (const each of [client, gone, last]) each.sendRaw("INFO cpu\r\nINFO cpu\r\n");
  gone.connection.onClose();
  expect(got(client, gone, last)).toEqual([1, 0, 0]);
  for (let passes = 0; passes < 3; passes += 1) node.iterate();
  expect(got(client, gone, last)).toEqual([1, 0, 2]);
});

test("no command waits while the time budget lasts", () => {
  const { client } = busy(0);
  client.sendRaw("INFO cpu\r\n".repeat(1_000));
  expect(got(client)).toEqual([1_000]);
});

test("PUBLISH is expensive while there are patterns that make it slow", () => {
  const { node, client, another } = busy(ADMISSION_LIMITS.iterationMs);
  const subscriber = another();
  const publish = "PUBLISH news x\r\n";
  subscriber.send("PSUBSCRIBE", "a*");
  node.iterate();
  client.sendRaw(publish.repeat(4));
  expect(got(client)).toEqual([4]);
  subscriber.send("PSUBSCRIBE", "*abcdefghi*");
  node.iterate();
  client.sendRaw(publish.repeat(4));
  expect(got(client)).toEqual([1]);
});

test("the PUBLISHes of one EXEC have a time limit, even if the patterns were added after MULTI", () => {
  const { node, client, another } = busy(TRANSACTION_LOCAL_MS_MAX);
  const commands = Array.from({ length: 300 }, () => ["PUBLISH", "news", "x"]);
  client.pipeline(["MULTI"], ...commands);
  client.take();
  another().send("PSUBSCRIBE", "*abcdefghi*");
  client.send("EXEC");
  for (let passes = 0; passes < 3; passes += 1) node.iterate();
  const [replies] = client.take() as string[][];
  expect(replies).toHaveLength(300);
  expect(replies?.slice(0, 2)).toEqual([0, 0]);
  expect(new Set(replies?.slice(2))).toEqual(new Set([expect.stringMatching(/^-ERR not run/)]));
  expect(node.published).toHaveLength(2);
});

test("the local commands of many EXECs are time-sliced, although a shard completes them all at once", () => {
  const { node, client, another } = busy(ADMISSION_LIMITS.iterationMs, { manual: true });
  const clients = [client, another(), another()];
  for (const each of clients) each.pipeline(["MULTI"], ["SET", "k", "v"], ["INFO", "cpu"], ["EXEC"]);
  got(...clients);
  node.answerAll();
  const rounds: number[][] = [];
  for (let passes = 0; passes < 4; passes += 1) {
    node.iterate();
    rounds.push(got(...clients));
  }
  // One runs when the shard replies, and one at the end of each iteration. A transaction's four replies arrive together.
  expect(rounds).toEqual([
    [4, 4, 0],
    [0, 0, 4],
    [0, 0, 0],
    [0, 0, 0],
  ]);
});

test("the replies to INFO keyspace are rendered in time slices, although the key counts arrive all at once", () => {
  const { node, client, another } = busy(ADMISSION_LIMITS.iterationMs, { manual: true });
  const clients = [client, another(), another()];
  for (const each of clients) each.sendRaw("INFO cpu keyspace\r\n".repeat(100));
  // Only the first command of each pipeline has started.
  expect(node.waiting).toHaveLength(clients.length);
  node.answerAll();
  node.iterate();
  // One is rendered when the shard replies, and one at the end of each iteration.
  expect(got(...clients)).toEqual([1, 1, 0]);
  node.iterate();
  expect(got(...clients)).toEqual([0, 0, 1]);
});
