/**
 * Bloom filters work in RESP3, with ACL rules and notifications, and in transactions and scripts across shards. They
 * survive a kill.
 *
 * The keys a, b and c are in different shards.
 */
import { once } from "node:events";
import { createConnection } from "node:net";
import { beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { numbered } from "../../packages/server/src/core/execution/commands/testing/filters.ts";
import { Asker } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";

let cluster: TestCluster;
let node: Asker;
beforeAll(async () => {
  cluster = await TestCluster.shared({ nodes: 1, shards: 3 });
  return () => cluster.dispose();
});

const address = () => ({ host: cluster.firstNode.host, port: cluster.firstNode.respPort });
const ask = (...lines: string[]): Promise<string[]> => Promise.all(lines.map((line) => node.ask(line.split(" "))));

async function connect(): Promise<void> {
  const asker = await Asker.connect(address());
  onTestFinished(() => asker.close());
  node = asker;
}

beforeEach(async () => {
  await connect();
  expect(await ask("flushall")).toEqual(["OK"]);
});

/** Sends commands on a new connection. The result waits for a text, and returns all that has arrived on one line. */
function send(...lines: string[]): (until: string) => Promise<string> {
  const socket = createConnection(address());
  onTestFinished(() => void socket.destroy());
  let received = "";
  socket.on("data", (bytes) => {
    received += bytes.toString();
  });
  socket.write(`${lines.join("\r\n")}\r\n`);
  return async (until) => {
    while (!received.includes(until)) await once(socket, "data");
    return received.replaceAll("\r\n", " ");
  };
}

test.each([
  [2, "*2 :1 -ERR non scaling filter is full :0 *1 :1 *1 $-1 *10 +Capacity :1 +Size :104"],
  [3, "*2 #t -ERR non scaling filter is full #f %1 +Capacity :1 %1 +Expansion rate _ %5 +Capacity :1 +Size :104"],
])("the replies in RESP%i", async (protocol, replies) => {
  const reads = ["bf.exists a y", "bf.info a capacity", "bf.info a expansion", "bf.info a"];
  const received = send(`hello ${protocol}`, "bf.insert a capacity 1 nonscaling items x y z", ...reads, "ping");
  expect(await received("PONG")).toContain(replies);
});

test("only changes send notifications and invalidations", async () => {
  await ask("config set notify-keyspace-events Kdg");
  const received = send("hello 3", "client tracking on", "bf.exists a x", "subscribe __keyspace@0__:a");
  await received("subscribe");
  await ask("bf.reserve a 0.1 10", "bf.add a x", "bf.add a x", "bf.madd a y z", "bf.loadchunk a 2 x", "del a");
  await received("invalidate");
  expect((await received("del")).match(/bf\.\w+/g)).toEqual(["bf.reserve", "bf.add", "bf.add", "bf.loadchunk"]);
});

test("ACL rules can allow only the reads of filters", async () => {
  await ask("bf.add a x", "acl setuser reader on nopass ~a +@bloom -@write", "auth reader x");
  const replies = await ask("bf.exists a x", "bf.exists b x", "bf.add a y", "type a");
  expect(replies.map((reply) => (reply.includes("NOPERM") ? "denied" : reply))).toEqual([
    "1",
    "denied",
    "denied",
    "denied",
  ]);
});

test("invalid arguments fail only their own command of a transaction", async () => {
  const invalid = ["bf.reserve a x 1", "bf.insert a capacity x items x", "bf.loadchunk a x x"];
  for (const key of ["a", "b"]) {
    const replies = await ask("multi", ...invalid, `bf.add ${key} x`, "exec");
    expect(replies.at(-1)).toMatch(/bad error rate.*Bad capacity.*must be numeric 1]/);
  }
});

test("filters grow in transactions and scripts across shards, are copied, and survive a kill", async () => {
  const [first, second] = [numbered("x", 0, 2_000), numbered("y", 0, 2_000)];
  await ask("bf.reserve a 0.001 500 expansion 100", "bf.reserve b 0.001 1000000");
  await ask("multi", `bf.madd a ${first}`, `bf.madd b ${first}`, "exec");
  await cluster.killAll();
  await cluster.startAll();
  await connect();
  const script = "for _, item in ipairs(ARGV) do for at = 1, 2 do redis.call('bf.add', KEYS[at], item) end end";
  expect(await node.ask(["eval", script, "2", "a", "b", ...second.split(" ")])).toBe("(nil)");
  const replies = await ask("copy a c", "bf.add c new", "bf.exists a new", "bf.info c filters", "bf.card b");
  expect(replies).toEqual(["1", "1", "0", "[2]", "4000"]);
  for (const key of ["a", "b", "c"])
    expect(await ask(`bf.mexists ${key} ${first} ${second} other`)).toEqual([`[${"1 ".repeat(4_000)}0]`]);
});
