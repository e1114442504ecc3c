/** No command takes what it has read from a replica, or from a master that has lost its role, for all of the data. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { freePorts, sherd } from "@sherd/testkit";
import { describe, expect, onTestFinished, test } from "vitest";
import { RoleWatch, Store } from "../../packages/server/src/transfer/data/index.ts";
import type { Monitor } from "../../packages/server/src/transfer/driver/index.ts";
import { type FollowOptions, finish, follow } from "../../packages/server/src/transfer/follow/index.ts";
import { backUp } from "../../packages/server/src/transfer/jobs/backup.ts";
import { copy } from "../../packages/server/src/transfer/jobs/copy.ts";
import { exportStore } from "../../packages/server/src/transfer/jobs/export.ts";
import { compareSides } from "../../packages/server/src/transfer/jobs/migration.ts";
import { ask } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { REDIS_PROGRAMS, type RedisServer, startRedis } from "../harness/redis.ts";

const PATIENT = { timeout: 60_000, interval: 20 };
const [host, retry] = ["127.0.0.1", { timeoutMs: 60_000, notify() {} }];
const quiet: Monitor = { notify() {}, warn() {}, startProgress: () => ({ update() {}, stop() {} }) };

const start = (...options: string[]) =>
  startRedis(REDIS_PROGRAMS.at(-1), ["--repl-diskless-sync-delay", "0", "--shutdown-timeout", "0", ...options]);

async function open({ port }: RedisServer, login = {}): Promise<Store> {
  const store = await Store.open({ host, port, ...login }, retry);
  onTestFinished(() => store.destroy());
  return store;
}

async function replicaOf(master: RedisServer): Promise<RedisServer> {
  const replica = await start("--replicaof", host, `${master.port}`);
  await expect.poll(() => ask(replica.connection, "INFO replication"), PATIENT).toMatch("master_link_status:up");
  return replica;
}

/** Nothing listens at the new master's address, so the server keeps its keys. */
const demote = async ({ connection }: RedisServer) => ask(connection, `REPLICAOF ${host} ${(await freePorts(1))[0]}`);

async function migration(from: RedisServer, to: RedisServer, spoolDirectory: string) {
  const [source, target, { signal }] = [await open(from), await open(to), new AbortController()];
  const rest = { only: undefined, skipsUnsupported: false, onStatus() {}, startsOver: false, isForced: false };
  return { source, target, spoolDirectory, signal, ...retry, ...rest } satisfies FollowOptions;
}

/** Follows until the target has the snapshot. */
async function followOnce(from: RedisServer, to: RedisServer, spool: string): Promise<void> {
  const stop = new AbortController();
  const following = follow({ ...(await migration(from, to, spool)), signal: stop.signal });
  let hasEnded = false;
  const ended = following.catch(() => {}).finally(() => (hasEnded = true));
  const checkpoint = async () =>
    hasEnded || /replaying/.test(String(await ask(to.connection, "GET sherd-copy:checkpoint:0")));
  await expect.poll(checkpoint, PATIENT).toBe(true);
  stop.abort();
  await ended;
  await following;
}

interface Run {
  readonly from: RedisServer;
  readonly to: RedisServer;
  readonly directory: string;
  readonly monitor: Monitor;
}

const READERS: Readonly<Record<string, (run: Run) => Promise<unknown>>> = {
  copy: ({ from, to, monitor }) =>
    copy({
      from: { host, port: from.port },
      to: { host, port: to.port },
      retry,
      existing: "replace",
      snapshot: "from-sherd",
      monitor,
    }),
  export: async ({ from, directory, monitor }) =>
    exportStore(await open(from), join(directory, "keys.jsonl"), { snapshot: false }, monitor),
  backup: async ({ from, directory, monitor }) =>
    backUp(
      await open(from),
      directory,
      { snapshot: false, compress: "none" },
      { ...monitor, onWritten() {}, onNamed() {}, onRotated() {} },
    ),
  "verify of the source": async ({ from, to, directory, monitor }) =>
    compareSides(await open(from), await migration(from, to, directory), {}, monitor),
  "verify of the target": async ({ from, to, directory, monitor }) =>
    compareSides(await open(to), await migration(to, from, directory), {}, monitor),
};

describe.skipIf(REDIS_PROGRAMS.length === 0)("a source", () => {
  test.each(Object.entries(READERS))("%s fails if the master is demoted during it, or before it", async (_, read) => {
    const [from, to, directory] = [await start(), await start(), newDirectory()];
    for (const { connection } of [from, to]) await ask(connection, "SET k v");
    const [nobody] = await freePorts(1);
    // This is sent at once, and several round trips follow it.
    const update = (): void => void from.connection.call(["REPLICAOF", host, `${nobody}`]);
    const monitor = { ...quiet, startProgress: () => ({ update, stop() {} }) };
    await expect(read({ from, to, directory, monitor })).rejects.toThrow("has become a replica");
    await expect(read({ from, to, directory, monitor: quiet })).rejects.toThrow(`is a replica of ${host}:${nobody}`);
    expect(readdirSync(directory).filter((name) => name.includes(".jsonl"))).toEqual([]);
  });

  test("a copy that has followed a chain of replicas is finished only from the master, without a new snapshot", async () => {
    const [master, target, spool] = [await start(), await start(), newDirectory()];
    await ask(master.connection, "SET k v");
    const middle = await replicaOf(master);
    const last = await replicaOf(middle);
    await followOnce(last, target, spool);
    // The first link breaks, and the last replica's own link stays up.
    await ask(middle.connection, "CONFIG SET masterauth wrong");
    await ask(master.connection, "CLIENT KILL TYPE replica");
    await ask(master.connection, "SET late v");
    await expect(finish(await migration(last, target, spool))).rejects.toThrow("is a replica");
    expect(await ask(target.connection, "EXISTS late")).toBe(0);
    await finish(await migration(master, target, spool));
    expect(await ask(target.connection, "EXISTS k late")).toBe(2);
    expect(await ask(master.connection, "INFO stats")).toMatch("sync_full:1\r");
  });

  test("--finish fails if the master is demoted during it, and leaves the copy unfinished", async () => {
    const [master, target, spool] = [await start(), await start(), newDirectory()];
    await ask(master.connection, "SET k v");
    await followOnce(master, target, spool);
    const options = await migration(master, target, spool);
    const call = options.source.call.bind(options.source);
    // The indexes are listed when the last writes have been applied.
    options.source.call = async (key, command) => {
      if (command[0] === "FT._LIST" && (await ask(target.connection, "EXISTS late")) === 1) await demote(master);
      return call(key, command);
    };
    await ask(master.connection, "SET late v");
    await expect(finish(options)).rejects.toThrow("has become a replica");
    expect(await ask(target.connection, "GET sherd-copy:checkpoint:0")).toContain('"replaying"');
  });

  test("a demotion counts even if it is undone, or if the user may not run INFO, but a first replica does not", async () => {
    const master = await start();
    await ask(master.connection, "ACL SETUSER reader on >pw ~* +@all -info");
    const watch = await RoleWatch.begin(await open(master), {});
    const blind = await RoleWatch.begin(
      await open(master, { credentials: { username: "reader", password: "pw" } }),
      {},
    );
    await replicaOf(master);
    await watch.end();
    await demote(master);
    await expect(blind.end()).rejects.toThrow("has become a replica");
    await ask(master.connection, "REPLICAOF NO ONE");
    await expect(watch.end()).rejects.toThrow("has taken part in a failover");
  });

  test("a server that does not tell its role may be a replica, and is refused as one", async () => {
    const server = await start("--rename-command", "INFO", "", "--rename-command", "HELLO", "");
    await expect(RoleWatch.begin(await open(server), {})).rejects.toThrow("does not tell its role");
    expect((await RoleWatch.begin(await open(server), { allowReplica: true })).readsReplica).toBe(false);
  });

  test("a master of a Redis Cluster must keep its role", async () => {
    const buses = await freePorts(2);
    const startNode = (at: number) => start("--cluster-enabled", "yes", "--cluster-port", `${buses[at]}`);
    const [master, replica] = [await startNode(0), await startNode(1)];
    const id = String(await ask(master.connection, "CLUSTER MYID"));
    await ask(master.connection, "CLUSTER ADDSLOTSRANGE 0 16383");
    await ask(master.connection, `CLUSTER MEET ${host} ${replica.port} ${buses[1]}`);
    await expect.poll(() => ask(replica.connection, `CLUSTER REPLICATE ${id}`), PATIENT).toBe("OK");
    await expect.poll(() => ask(replica.connection, "INFO replication"), PATIENT).toMatch("master_link_status:up");
    const watch = await RoleWatch.begin(await open(replica), {});
    await watch.end();
    await ask(replica.connection, "CLUSTER FAILOVER TAKEOVER");
    await expect.poll(() => ask(master.connection, "INFO replication"), PATIENT).toMatch("role:slave");
    await expect(watch.end()).rejects.toThrow("has become a replica");
  });

  test("every command reads a replica with --allow-replica, and warns", async () => {
    const [master, target, directory] = [await start(), await start(), newDirectory()];
    await ask(master.connection, "SET k v");
    const replica = await replicaOf(master);
    await followOnce(replica, target, join(directory, "spool"));
    const sides = ["copy", "--from", `${host}:${replica.port}`, "--to", `${host}:${target.port}`];
    const at = ["--no-snapshot", "--url", `${host}:${replica.port}`];
    for (const [text, ...args] of [
      ["all writes that the replica had", ...sides, "--finish", "--spool", join(directory, "spool")],
      ["are equal", ...sides, "--verify"],
      ["copied", ...sides],
      ["exported", "export", join(directory, "keys.jsonl"), ...at],
      ["verified", "backup", join(directory, "backups"), ...at],
    ]) {
      const output = expect.stringMatching(new RegExp(`warning: .* may lack writes.*${text}`, "s")) as string;
      expect(await sherd(...args, "--allow-replica")).toEqual({ code: 0, output });
    }
  });

  test("--follow refuses a target that may evict keys, before it stores any", async () => {
    const [source, target] = [await start(), await start("--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru")];
    await ask(source.connection, "SET k v");
    await expect(followOnce(source, target, newDirectory())).rejects.toThrow("may evict keys during the migration");
    expect(await ask(target.connection, "DBSIZE")).toBe(0);
  });
});
