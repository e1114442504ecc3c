import { expect, test } from "vitest";
import { databaseOf, hashSlotOf, type Slot, utf8Bytes } from "../../base/index.ts";
import { ADMISSION_LIMITS } from "../../execution/admission/index.ts";
import { type CommandSpec, commandByName, type Reply } from "../../execution/commands/index.ts";
import { FakeNode } from "../connection/testing/fake-node.ts";
import { CoordinatorRoute, Dispatcher, USE_HANDLER, WRITES_SLOWED } from "./dispatcher.ts";

/** With two shards, `bar` is in the first, and `foo` (slot 12182) and `a` are in the second. */
function setUp() {
  const node = new FakeNode({ shards: 2, manual: true });
  const dispatcher = new Dispatcher(
    node,
    () => 0,
    (count) => new Uint8Array(count),
  );
  return { node, dispatcher };
}

function parse(line: string): [CommandSpec, Uint8Array[]] {
  const [name, ...args] = line.split(" ").map(utf8Bytes);
  return [commandByName(name as Uint8Array) as CommandSpec, args];
}

const RESP_PORT = { redirect: false, allowStale: false } as const;

const kindOf = (route: Slot | CoordinatorRoute | string | Reply): string => {
  if (route instanceof CoordinatorRoute) return "coordinator";
  if (typeof route === "number") return "shard";
  return typeof route === "object" && route.type === "error" ? route.kind : (route as string);
};

test.each([
  // command, forwarding port, cluster port, inside a transaction or session
  ["SET foo 1", "shard", "shard", "shard"],
  ["SET foo", "ERR", "ERR", "ERR"],
  ["MGET foo a", "shard", "CROSSSLOT", "shard"],
  ["BLPOP foo 1", USE_HANDLER, USE_HANDLER, "shard"],
])("%s is routed to %s", (line, forwarding, cluster, oneShard) => {
  const { dispatcher } = setUp();
  const [spec, args] = parse(line);
  expect(kindOf(dispatcher.route(spec, args, RESP_PORT, true))).toBe(forwarding);
  expect(kindOf(dispatcher.route(spec, args, { redirect: true, allowStale: false }, true))).toBe(cluster);
  expect(kindOf(dispatcher.routeUnsplit(spec, args, 0, RESP_PORT))).toBe(oneShard);
});

test.each([
  // command, RESP port, RESP port with atomic multi-key commands, inside a transaction or session
  ["MGET foo bar", USE_HANDLER, USE_HANDLER, "coordinator"],
  ["DEL foo bar", USE_HANDLER, "coordinator", "coordinator"],
  ["DEL foo a", "shard", "shard", "shard"],
  ["RENAME foo bar", "coordinator", "coordinator", "coordinator"],
  ["BLPOP foo bar 1", USE_HANDLER, USE_HANDLER, "coordinator"],
  ["XREAD STREAMS foo bar 0 0", "coordinator", "coordinator", "coordinator"],
  [`SUNION foo bar ${"k".repeat(20_000)}`, "ERR", "ERR", "ERR"],
])("command %# has its routes", (line, divided, atomic, unsplit) => {
  const { dispatcher } = setUp();
  const [spec, args] = parse(line);
  expect(kindOf(dispatcher.route(spec, args, { ...RESP_PORT, atomicMultiKeyCommands: false }, true))).toBe(divided);
  expect(kindOf(dispatcher.route(spec, args, { ...RESP_PORT, atomicMultiKeyCommands: true }, true))).toBe(atomic);
  expect(kindOf(dispatcher.routeUnsplit(spec, args, 0, RESP_PORT))).toBe(unsplit);
  expect(kindOf(dispatcher.route(spec, args, { redirect: true, allowStale: false }, true))).toBe("CROSSSLOT");
});

test("a blocking command of a client that may not block goes to its slot, in the client's database", () => {
  const { dispatcher } = setUp();
  const slot = dispatcher.route(...parse("BLPOP foo 1"), { ...RESP_PORT, database: 3 }, false) as Slot;
  expect([hashSlotOf(slot), databaseOf(slot)]).toEqual([12182, 3]);
});

test("an expensive write waits until the one in flight has completed", () => {
  const { node, dispatcher } = setUp();
  node.costOf = () => ADMISSION_LIMITS.writesBytesMax;
  const [spec, args] = parse("SET foo 1");
  const replies: Reply[] = [];
  const write = { spec, args, slot: 12182 as Slot, redirect: false, allowStale: false };
  for (const client of ["first", "second"]) {
    dispatcher.executeWhenAdmitted({ ...write, complete: (reply) => replies.push(reply) }, client);
  }
  node.iterate();
  expect(node.executed).toEqual(["set"]);
  node.answer();
  node.iterate();
  expect(node.executed).toEqual(["set", "set"]);
  node.answer();
  expect(replies).toHaveLength(2);
});

test("a slowed write with a deadline is refused, and is not queued", () => {
  const { node, dispatcher } = setUp();
  node.slowdown = { refuses: () => true, admits: () => expect.unreachable() };
  const [spec, args] = parse("SET foo 1");
  const replies: Reply[] = [];
  dispatcher.executeWhenAdmitted(
    { spec, args, slot: 0 as Slot, ...RESP_PORT, complete: (reply) => replies.push(reply) },
    "a",
  );
  expect(replies).toEqual([WRITES_SLOWED]);
});
