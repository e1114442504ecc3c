/** The event log records commands once, by every route and on every node. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { register } from "../../packages/server/src/cli/events.ts";
import { runCli } from "../../packages/server/src/cli/testing/run-cli.ts";
import { SherdClient } from "../../packages/server/src/front/grpc/testing/sherd-client.ts";
import type { TestCluster } from "../harness/cluster.ts";
import { ADMIN, ALICE, ask, dial, see, startWithUsers } from "../harness/users.ts";

const SCRIPT = "redis.call('select', 2) redis.call('flushdb') redis.call('flushdb') error('afterwards')";

const sherdEvents = (cluster: TestCluster, ...flags: string[]) =>
  runCli(register, [
    "events",
    "--port",
    `${cluster.node("node-1").respPort}`,
    "--user",
    "admin",
    "--password",
    "secret",
    ...flags,
  ]);

/** Returns the events that clients have caused. */
async function eventsOf(cluster: TestCluster): Promise<Record<string, string>[]> {
  const { out, err } = await sherdEvents(cluster, "--json", "--count", "2000");
  expect(err).toBe("");
  return out
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, string>)
    .filter(({ outcome }) => outcome !== undefined);
}

async function sendByEveryRoute(cluster: TestCluster, name: string): Promise<void> {
  const [admin, alice] = [await dial(cluster, name, ADMIN), await dial(cluster, name, ALICE)];
  const send = async (...lines: string[]): Promise<void> => {
    for (const line of lines) await ask(admin, ...line.split(" "));
  };
  await send("SWAPDB 0 1", "MULTI", "FLUSHALL", "DISCARD", "WATCH k", "SET k 1", "MULTI", "FLUSHALL", "EXEC");
  await send("MULTI", "SELECT 4", "FLUSHDB", "FUNCTION FLUSH", "EVAL redis.call('swapdb',5,6) 0", "EXEC");
  expect(await ask(admin, "EVAL", SCRIPT, "0")).toContain("afterwards");
  expect(await ask(await dial(cluster, name, ADMIN, "clusterPort"), "FLUSHALL", "ASYNC")).toBe('"OK"');
  for (const command of ["FLUSHALL", "SHERD.EVENTS"]) expect(await ask(alice, command)).toContain("NOPERM");
  const grpc = new SherdClient(`127.0.0.1:${cluster.node(name).grpcPort}`);
  onTestFinished(() => grpc.close());
  const call = (who: string, ...words: string[]) =>
    grpc.call(
      "Command",
      { words: words.map((word) => Buffer.from(word)) },
      { metadata: { authorization: `Basic ${btoa(who)}` } },
    );
  await call("admin:secret", "FLUSHDB", "SYNC");
  await call("admin:secret", "EVAL", "redis.call('flushall')", "0");
  await expect(call("alice:pw", "SWAPDB", "7", "8")).rejects.toThrow("no permissions");
}

const OF_EVERY_ROUTE = [
  "admin done SWAPDB 0 1",
  "admin refused FLUSHALL (in a transaction)",
  "admin done FLUSHDB (database 4, in a transaction)",
  "admin done FUNCTION FLUSH (in a transaction)",
  "admin done SWAPDB 5 6 (in a script)",
  "admin done FLUSHDB (database 2, in a script)",
  "admin done FLUSHALL ASYNC",
  "alice refused FLUSHALL",
  "admin done FLUSHDB SYNC (database 0)",
  "admin done FLUSHALL (in a script)",
  "alice refused SWAPDB 7 8",
];

test("commands are recorded once by every route and node, and survive a restart and a lost quorum", async () => {
  const cluster = await startWithUsers(3);
  const admin = await dial(cluster, "node-1", ADMIN);
  await ask(admin, "ACL", "SETUSER", "alice", "on", ">pw", "+@all", "-@dangerous");
  await see(cluster, ALICE, cluster.names);
  for (const name of cluster.names) await sendByEveryRoute(cluster, name);

  const events = await eventsOf(cluster);
  expect(events.map(({ node, user, outcome, text }) => `${node} ${user} ${outcome} ${text}`).sort()).toEqual(
    [
      "node-1 admin done ACL SETUSER alice on >(redacted) +@all -@dangerous",
      ...cluster.names.flatMap((name) => OF_EVERY_ROUTE.map((event) => `${name} ${event}`)),
    ].sort(),
  );
  for (const { address } of events) expect(address).toMatch(/^127\.0\.0\.1:\d+$/);
  const times = events.map(({ time = "" }) => Date.parse(time));
  expect(times).toEqual(times.toSorted((left, right) => right - left));
  expect(await ask(admin, "SHERD.EVENTS", "COUNT", "x")).toContain("COUNT must be");
  expect(await ask(admin, "SHERD.EVENTS", "KIND", "x")).toContain("KIND must be");

  const copies = join(cluster.dataOf("node-1"), "logs/events/copies");
  const copiedFlushes = (): string =>
    readdirSync(copies)
      .filter((name) => name.endsWith(".flushdb.json"))
      .map((name) => readFileSync(join(copies, name), "utf8"))
      .join();
  await expect.poll(() => copiedFlushes().match(/FLUSHDB SYNC/g), { timeout: 30_000 }).toHaveLength(2);
  await cluster.terminate("node-3");
  expect(cluster.log("node-3")).toMatch(/"event":"swapdb","user":"admin","address":"127.*"done".*"SWAPDB 0 1"/);
  const partial = await sherdEvents(cluster, "--kind", "flushdb", "--count", "1");
  expect(partial).toMatchObject({ code: 1, err: expect.stringContaining("node-3") });
  expect(partial.out).toMatch(/^TIME.*\n\S+ +node-3 +- +flushdb +admin +\S+ +done +FLUSHDB SYNC \(database 0\)\n$/);
  await cluster.start("node-3");
  await expect.poll(() => eventsOf(cluster), { timeout: 30_000 }).toEqual(events);
  expect((await sherdEvents(cluster)).out).toMatch(/node-3 has started.*node-3 is shutting down/s);
  expect((await sherdEvents(cluster, "--kind", "leader")).out).toContain("has become the leader of");
  await Promise.all([cluster.kill("node-2"), cluster.kill("node-3")]);
  expect((await sherdEvents(cluster)).out).toContain("ACL SETUSER alice");

  // Without a quorum, this command is still in flight when its node is killed.
  const inFlight = Promise.allSettled([ask(admin, "SWAPDB", "9", "10")]);
  await expect.poll(() => cluster.log("node-1")).toMatch(/"user":"admin".*"started".*"SWAPDB 9 10"/);
  await cluster.kill("node-1");
  await inFlight;
  const started = cluster.names.flatMap((name) => cluster.log(name).match(/"outcome":"started".*/g) ?? []).join();
  for (const event of OF_EVERY_ROUTE.filter((one) => one.startsWith("admin done ")))
    expect(started).toContain(`"${event.replace("admin done ", "")}"`);
  expect(started).toContain('"ACL SETUSER alice (redacted)"');
});
