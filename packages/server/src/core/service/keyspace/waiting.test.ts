import { describe, expect, test } from "vitest";
import { KEYS_IN_FLIGHT_MAX, PERMIT_WAIT_MS_MAX, REPLY_STALL_MS_MAX } from "../../execution/admission/index.ts";
import { array, bulk, integer } from "../../execution/commands/index.ts";
import { world } from "../connection/testing/world.ts";

const LONG = "\0".repeat(2_000);
const ALL = ["b", `{b}${LONG}`, "a", `{a}${LONG}`];

/** The keys a, b and c are in different shards. One LONG key or value fills the memory for replies. */
function cluster(count: number) {
  const it = world({ shards: 3 });
  const { node } = it;
  Object.assign(node.replyLimits, { largeBytes: 1_000, pieceBytes: 1_000, memoryBytesMax: 2_000 });
  for (const key of ["a", "b", `{a}${LONG}`, `{b}${LONG}`]) it.client.ask("SET", key, LONG);
  node.manual = true;
  node.reply = ({ spec }) => {
    const values = spec.name.endsWith("values") ? [array([bulk(new Uint8Array(LONG.length))])] : [];
    return spec.name.includes("observe") ? array([integer(10), integer(0), integer(1), ...values]) : undefined;
  };
  const settle = (): void => {
    for (let ticks = 0; ticks < 400; ticks += 1) {
      // One shard answers after another, so all commands hold some parts at the same time.
      node.waiting.sort((one, other) => one.slot - other.slot);
      node.answerAll();
      it.after(50);
    }
  };
  return { ...it, settle, clients: Array.from({ length: count }, () => it.another()) };
}

test("further KEYS commands wait in order, and later commands of their connections wait behind them", () => {
  const { node, clients, settle } = cluster(20);
  node.replyLimits.largeBytes = 100_000;
  for (const client of clients) client.pipeline(["KEYS", "*"], ["APPEND", "a", "x"]);
  expect(node.waiting.length).toBeLessThanOrEqual(3 * KEYS_IN_FLIGHT_MAX);
  for (; node.waiting.length > 0; node.iterate()) node.answer();
  settle();
  expect(clients.map((client) => client.take())).toEqual(clients.map((_, at) => [ALL, LONG.length + at + 1]));
});

test("a disconnect frees a permit or a place in the queue, and a wait is bounded", () => {
  const { node, clients, after, settle } = cluster(KEYS_IN_FLIGHT_MAX + 4);
  for (const client of clients) client.send("KEYS", "*");
  const [reset, closed, next, late] = clients.slice(KEYS_IN_FLIGHT_MAX);
  reset?.connection.onClose();
  closed?.connection.onEnd();
  after(50);
  after(10_000);
  expect([closed?.take(), closed?.closed]).toEqual([[expect.stringMatching(/^-TRYAGAIN/)], true]);
  clients[0]?.connection.onClose();
  after(PERMIT_WAIT_MS_MAX);
  expect(late?.take()).toEqual([expect.stringMatching(/^-TRYAGAIN/)]);
  expect(node.waiting).toHaveLength(3 * (KEYS_IN_FLIGHT_MAX + 1));
  settle();
  expect(next?.take()).toEqual([ALL]);
});

test.each([
  ["KEYS *", "no", ALL],
  ["MGET a b", "no", [LONG, LONG]],
  ["MGET a b", "yes", [LONG, LONG]],
])("%s (atomic: %s) waits for the memory that other commands hold", (line, atomic, reply) => {
  const { node, clients, settle } = cluster(8);
  for (const client of clients) {
    client.ask("SHERD.OPTION", "atomic-multi-key-commands", atomic);
    client.pipeline(line.split(" "), line.split(" "), ["PING"]);
  }
  settle();
  for (const client of clients) expect(client.take()).toEqual([reply, reply, "PONG"]);
  expect(node.admission.replies.bytes).toBe(0);
});

test("the queue pauses while a client does not read its reply, and goes on once that client is evicted", () => {
  const { node, clients, another, after, settle } = cluster(KEYS_IN_FLIGHT_MAX + 1);
  const stalled = another();
  stalled.slow = true;
  stalled.send("KEYS", "*");
  settle();
  node.replyLimits.largeBytes = 100_000;
  for (const client of clients) client.send("KEYS", "*");
  settle();
  expect(clients.at(-1)?.take()).toEqual([]);
  after(REPLY_STALL_MS_MAX / 2);
  settle();
  expect([stalled.destroyed, clients.at(-1)?.take()]).toEqual([true, [ALL]]);
});

describe.each([
  ["KEYS *", "no", ALL],
  ["MGET a b", "no", [LONG, LONG]],
  ["MGET a b", "yes", [LONG, LONG]],
])("a queued %s (atomic: %s)", (line, atomic, reply) => {
  function queued() {
    const it = cluster(8);
    const last = it.clients[7]!;
    expect(it.client.ask("ACL", "SETUSER", "u", "on", ">pw", "~*", "+@all")).toBe("OK");
    expect(last.ask("AUTH", "u", "pw")).toBe("OK");
    for (const client of it.clients) {
      client.ask("SHERD.OPTION", "atomic-multi-key-commands", atomic);
      client.pipeline(line.split(" "));
    }
    return { ...it, last };
  }

  test("is answered after its client has closed its side", () => {
    const { last, settle } = queued();
    last.connection.onEnd();
    settle();
    expect([last.take(), last.closed]).toEqual([[reply], true]);
  });

  test.each([
    ["-@read", expect.stringMatching(/^-NOPERM/)],
    ["off", expect.stringMatching(/^-NOAUTH/)],
    ["-set", reply],
  ])("obeys the new rule %s", (rule, expected) => {
    const { node, client, last, settle } = queued();
    expect(client.ask("ACL", "SETUSER", "u", rule)).toBe("OK");
    settle();
    expect(last.take()).toEqual([expected]);
    expect([node.admission.replies.bytes, node.admission.replies.overflow.isBusy]).toEqual([0, false]);
  });
});
