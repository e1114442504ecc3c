/** The users of docs/guide/security.md can do what the guide says, and nothing that it rules out. */

import { readFileSync } from "node:fs";
import { Queue, QueueEvents, Worker } from "bullmq";
import { expect, onTestFinished, test } from "vitest";
import { commandsOf, parseUser } from "../../packages/server/src/core/execution/acl/index.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask, dial } from "../harness/users.ts";

const GUIDE = readFileSync(new URL("../../docs/guide/security.md", import.meta.url), "utf8").replaceAll("\\\n", "");
const [APPLICATION = [], DENY_LIST = []] = Array.from(
  GUIDE.matchAll(/^redis-cli acl setuser shop (.*)/gm),
  ([, rules = ""]) => rules.match(/[^\s']+/g) ?? [],
);
const APP = { username: "shop", password: "PASSWORD" };

/**
 * The commands without keys that neither name, count by slot nor change a key. A container stands for all of its
 * subcommands. The channels of the pub/sub commands are checked against the user's patterns, and so are the commands in
 * transactions and wrappers, and the prefixes of an index.
 */
const HARMLESS = `acl|cat acl|genpass acl|whoami asking auth client|caching client|capa client|getname client|getredir
  client|id client|info client|no-touch client|reply client|setinfo client|setname client|trackinginfo cluster|info
  cluster|keyslot cluster|links cluster|myid cluster|myshardid cluster|nodes cluster|shards cluster|slots command|count
  command|docs command|getkeys command|getkeysandflags command|info command|list discard echo exec hello info
  ft.aliasadd ft.aliasdel ft.aliasupdate ft.alter ft.tagvals
  ft._list ft.aggregate ft.create ft.cursor ft.drop ft.dropindex ft.info ft.search
  lolwut memory|doctor memory|malloc-stats memory|purge memory|stats multi ping psubscribe publish pubsub|numpat
  pubsub|numsub pubsub|shardnumsub punsubscribe quit readonly readwrite reset script|exists script|flush script|kill script|load
  select sentinel sherd.await sherd.cancelslot sherd.closeslot sherd.for sherd.forward sherd.once sherd.openslot sherd.option sherd.round sherd.via
  sherd.view spublish ssubscribe subscribe sunsubscribe time unsubscribe unwatch wait waitaof`.split(/\s+/);

test("every command without keys is either known to be harmless or in the guide's deny list", () => {
  const { commands } = parseUser({ name: "app", rules: ["on", "+@all", ...DENY_LIST].join(" ") });
  const harmless = new Set(HARMLESS.flatMap((name) => commandsOf(name) ?? []));
  const undecided = [...commands]
    .filter((spec) => spec.keys.first === 0 && spec.keysIn === undefined && !harmless.has(spec))
    .filter(({ name, subcommands }) => subcommands === undefined && !name.endsWith("|help"));
  expect(undecided.map(({ name }) => name)).toEqual([]);
  expect(HARMLESS.filter((name) => !commandsOf(name)?.every((spec) => commands.has(spec)))).toEqual([]);
});

test("the guide's user runs BullMQ, and with the deny list it finds no other key", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const admin = await dial(cluster, "node-1");
  const connection = { host: cluster.firstNode.host, port: cluster.firstNode.respPort, ...APP };
  const runJob = async (): Promise<unknown> => {
    const options = { prefix: "shop", connection };
    const [queue, events] = [new Queue("mails", options), new QueueEvents("mails", options)];
    const worker = new Worker("mails", async () => "sent", options);
    onTestFinished(async () => void (await Promise.all([worker.close(true), events.close(), queue.close()])));
    await events.waitUntilReady();
    const result: unknown = await (await queue.add("send", {})).waitUntilFinished(events);
    await Promise.all([worker.close(), events.close(), queue.close()]);
    return result;
  };
  expect(await ask(admin, "ACL", "SETUSER", "shop", ...APPLICATION)).toBe('"OK"');
  expect(await runJob()).toBe("sent");
  expect(await ask(admin, "ACL", "SETUSER", "shop", ...DENY_LIST)).toBe('"OK"');
  expect(await runJob()).toBe("sent");
  expect(await ask(admin, "ACL", "LOG")).toBe("[]");

  await ask(admin, "SET", "private", "1");
  expect(await ask(admin, "FT.CREATE", "all", "SCHEMA", "t", "TAG")).toBe('"OK"');
  const slot = await ask(admin, "CLUSTER", "KEYSLOT", "private");
  const app = await dial(cluster, "node-1", APP, "clusterPort");
  const lines = ["KEYS *", "SCAN 0", "RANDOMKEY", "FLUSHALL", "FLUSHDB", "SWAPDB 0 1", "GET private"];
  for (const line of lines) {
    const inScript = await ask(app, "EVAL", "return redis.call(unpack(ARGV))", "0", ...line.split(" "));
    expect(inScript, line).toContain("The user executing the script can't");
  }
  for (const line of [
    ...lines,
    "CLUSTERSCAN 0",
    `CLUSTER GETKEYSINSLOT ${slot} 10`,
    "CLIENT TRACKING ON BCAST",
    "PSUBSCRIBE __key*",
    "SUBSCRIBE __keyevent@0__:set",
    "PUBSUB CHANNELS",
    "SHERD.ONCE 1 1 1 DEL private",
    "SHERD.AWAIT 0 BLPOP private 1",
    "FT.CREATE mine SCHEMA t TAG",
    "FT.SEARCH all *",
    "FT.INFO all",
    "FT.TAGVALS all t",
    "FT.ALIASADD mine all",
    "FT.ALTER all SCHEMA ADD u TAG",
    "FT.DROP all",
    "FT.DROPINDEX all DD",
  ])
    expect(await ask(app, ...line.split(" ")), line).toMatch(/^-NOPERM/);
  for (const line of ["INFO everything", "CLUSTER INFO", "MEMORY DOCTOR"])
    expect(await ask(app, ...line.split(" ")), line).not.toMatch(/^-|private/);
});
