/**
 * Nodes give an archiver their logs and snapshots after a leader is killed, keep leased entries across a restart, and
 * check its permissions.
 */
import { readFileSync } from "node:fs";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { type GroupId, groupId, index } from "../../packages/server/src/core/base/index.ts";
import type { Entry } from "../../packages/server/src/core/raft/index.ts";
import { allShardsOf } from "../../packages/server/src/core/replication/cluster/index.ts";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { openArchivedCluster } from "../../packages/server/src/transfer/archive/cluster.ts";
import type { ArchivedCluster } from "../../packages/server/src/transfer/archive/types.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ALICE, ask, dial } from "../harness/users.ts";
import { eventually } from "../harness/wait.ts";

const SHARD = groupId(1);
const FIRST = index(2);
const MIB = 1024 * 1024;
const WAIT_MS = 30_000;

async function open(cluster: TestCluster, name: string, credentials?: typeof ALICE, users = false) {
  const { host, respPort: port } = cluster.node(name);
  const source = await openArchivedCluster({ host, port, credentials }, { destination: "/archive", users });
  onTestFinished(() => source.close());
  return source;
}

async function wholeLog(source: ArchivedCluster, group: GroupId): Promise<Entry[]> {
  for (const entries: Entry[] = []; ; ) {
    const read = await eventually("a read", WAIT_MS, () => source.readLog(group, index(FIRST + entries.length), 500));
    if (typeof read === "string") throw new Error(`the log is ${read}`);
    expect(read.previousTerm).toBe(entries.at(-1)?.term ?? 1);
    entries.push(...read.entries);
    if (entries.at(-1)?.index === read.confirmedIndex) return entries;
  }
}

test("logs and snapshots have all acknowledged writes, also after the leader is killed", async () => {
  const cluster = await TestCluster.start({ shards: 1 });
  const leader = (await cluster.leaders()).get(SHARD) as string;
  const [source, client] = [await open(cluster, leader), await dial(cluster, leader)];
  const map = await eventually("the map", WAIT_MS, () => source.map());
  const values = Array.from({ length: 50 }, (_, at) => `<value ${at}>`);
  for (const value of values) await client.call(["SET", "key", value]);
  for (const name of cluster.names)
    expect(await ask(await dial(cluster, name), "SHERD.ARCHIVE", "LOG", "1", "2", `${MIB}`)).toContain("<value 49>");
  await cluster.kill(leader);
  const logged = Buffer.concat((await wholeLog(source, SHARD)).map(({ data }) => data));
  expect(logged.toString("latin1").match(/<value \d+>/g)).toEqual(values);
  for (const { group } of allShardsOf(map)) {
    const last = (await wholeLog(source, group)).at(-1) as Entry;
    const rows = await eventually("a snapshot", WAIT_MS, () => source.openRows(group));
    expect(rows.index).toBeGreaterThanOrEqual(last.index);
    const chunks = async (): Promise<Uint8Array[]> => {
      const all = [];
      for await (const chunk of rows.chunks()) all.push(chunk);
      return all;
    };
    expect(await chunks()).toHaveLength(2);
    await rows.close();
    await expect(chunks()).rejects.toMatchObject({ code: "SHERD_SNAPSHOT_LOST" });
  }
  expect(await eventually("a reply", WAIT_MS, () => source.readLog(groupId(99), FIRST, MIB))).toBe("removed");
});

test("the entries and the restorable time outlive a restart, until the archive is forgotten", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const { httpPort } = cluster.firstNode;
  const metrics = async (): Promise<string> => (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  const [source, timeMs] = [await open(cluster, "node-1"), Date.now()];
  await eventually("the recorded time", WAIT_MS, async () => {
    await source.renewLease(new Map([[SHARD, FIRST]]), timeMs);
    return (await source.map()).archives;
  });
  await cluster.kill("node-1");
  await cluster.start("node-1");
  const [client, value] = [await dial(cluster, "node-1"), Buffer.alloc(MIB)];
  for (let at = 0; at < 400; at += 1) expect(await client.call(["SET", `key:${at}`, value])).toBe("OK");
  expect(await source.readLog(SHARD, FIRST, 1)).toMatchObject({ entries: [{ index: FIRST }] });
  expect(await metrics()).toContain(`\nsherd_archive_restorable_timestamp_seconds ${timeMs / 1_000}\n`);
  expect(await metrics()).toMatch(/^sherd_last_backup_age_seconds /m);
  expect((await sherd("status", "--http-port", `${httpPort}`)).output).toContain(new Date(timeMs).toISOString());

  expect(await client.call(["SHERD.ARCHIVE", "FORGET"])).toBe("OK");
  await eventually("a gap", WAIT_MS, async () => (await source.readLog(SHARD, FIRST, 1)) === "dropped" || undefined);
  expect(await metrics()).not.toMatch(/^sherd_(archive_restorable|last_backup)/m);
});

test("permissions and arguments are checked", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const admin = await dial(cluster, "node-1");
  const allow = (...rules: string[]) => admin.call(["ACL", "SETUSER", "alice", ...rules]);
  await allow("on", ">pw", "~app:*", "+sherd.archive");
  const [plain, withUsers] = [await open(cluster, "node-1", ALICE), await open(cluster, "node-1", ALICE, true)];
  await expect(plain.map()).rejects.toMatchObject({ code: "SHERD_NOT_ADMITTED" });
  await allow("%R~*");
  expect((await eventually("the map", WAIT_MS, () => plain.map())).users).toBeUndefined();
  await expect(withUsers.map()).rejects.toMatchObject({ code: "SHERD_NOT_ADMITTED" });
  await allow("+acl|list");
  expect((await withUsers.map()).users?.list.map(({ name }) => name)).toContain("alice");

  const [id] = (await admin.call(["SHERD.ARCHIVE", "OPEN", "1"])) as [Uint8Array];
  const errors = {
    // The meta group has the hashes of passwords.
    "LOG 0 2 100": "NOREPLICA",
    "OPEN 0": "NOREPLICA",
    "OPEN 4294967295": "NOREPLICA",
    "LOG 1 1 100": "LOGDROPPED",
    "LOG 1 999999999999999 0": "LOGDROPPED",
    "LOG 1 -1 100": "ERR",
    "LEASE name 0 1": "ERR",
    "MAP other": "ERR",
    "CHUNK other 0": "SNAPSHOTLOST",
    [`CHUNK ${Buffer.from(id).toString()} 1`]: "ERR",
  };
  for (const [args, kind] of Object.entries(errors))
    expect(await admin.call(["SHERD.ARCHIVE", ...args.split(" ")]), args).toMatchObject({ kind });
});

test("a log is read over TLS", async () => {
  const authority = await TestAuthority.create();
  const { cert, key, ca } = await authority.issue("node-1");
  const tls = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
  const args = (): string[] => ["--tls-cert", cert, "--tls-key", key, "--tls-ca", ca];
  const { host, respPort: port } = (await TestCluster.start({ nodes: 1, shards: 1, args, tls })).firstNode;
  const source = await openArchivedCluster({ host, port, tls }, { destination: "/archive", users: false });
  onTestFinished(() => source.close());
  expect((await wholeLog(source, SHARD))[0]?.index).toBe(FIRST);
});
