/** A cluster of the last release, built from git, is upgraded and rolled back under load (needs npm). */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { sherd } from "@sherd/testkit";
import { Redis } from "ioredis";
import { isOlderLevel, LEVEL_NEWEST } from "sherd/core/base";
import { expect, onTestFinished, test } from "vitest";
import { Asker } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";
import { Counters } from "../harness/counters.ts";
import { run } from "../harness/external-programs.ts";
import { keysOfShards, Load } from "../harness/load.ts";
import { historyHasRelease, LAST_RELEASE, levelOf, releasedSherd } from "../harness/released.ts";
import { Rows } from "../harness/rows.ts";
import { expectEqualReplicas } from "../harness/verify.ts";
import { eventually } from "../harness/wait.ts";

/** The number of exactly-once increments between two steps. */
const BETWEEN = 300;
const SHARDS = [1, 2, 3];

/** Three nodes that start on the last release, and the clients that use them throughout the upgrade. */
class Upgrade {
  readonly cluster: TestCluster;
  readonly load: Load;
  readonly counters: Counters;
  readonly rows: Rows;
  readonly #old: Set<string>;
  /** The keys that `writeAcrossShards` has written. */
  readonly #hashes: string[] = [];

  private constructor(cluster: TestCluster, old: Set<string>) {
    this.cluster = cluster;
    this.load = new Load(cluster);
    this.counters = new Counters(cluster);
    this.rows = new Rows(cluster);
    this.#old = old;
  }

  static async begin(): Promise<Upgrade> {
    const released = await releasedSherd();
    const old = new Set(["node-1", "node-2", "node-3"]);
    const cli = (name: string): string | undefined => (old.has(name) ? released : undefined);
    const cluster = await TestCluster.start({ shards: SHARDS.length, cli });
    const upgrade = new Upgrade(cluster, old);
    upgrade.load.start();
    onTestFinished(() => upgrade.load.abandon());
    await upgrade.counters.through("node-3");
    await upgrade.rows.write();
    return upgrade;
  }

  choose(name: string, version: "old" | "new"): void {
    if (version === "old") this.#old.add(name);
    else this.#old.delete(name);
  }

  /** Stops the node, restarts it on the same directory with the given version, and waits until it is ready. */
  async restart(name: string, version: "old" | "new", signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    await this.counters.through(this.cluster.names.find((other) => other !== name && this.cluster.isRunning(other))!);
    await this.cluster.process(name).signal(signal);
    this.choose(name, version);
    await this.cluster.start(name);
    await this.serves();
    // A node that is ready may still lack the latest writes.
    await eventually(`the rows at ${name}`, 60_000, async () => {
      expect(await this.rows.differences(name)).toEqual([]);
      return true;
    });
    await this.rows.write();
    await this.deliversMessages();
  }

  /** A message of every running node reaches the subscribers of all. The last release may lose one on a new link. */
  async deliversMessages(): Promise<void> {
    const names = this.cluster.names.filter((name) => this.cluster.isRunning(name));
    const open = (name: string): Redis => new Redis(this.cluster.node(name).respPort, this.cluster.node(name).host);
    const [publishers, subscribers] = [names.map(open), names.map(open)];
    const received = new Set<string>();
    try {
      for (const [at, subscriber] of subscribers.entries()) {
        subscriber.on("message", (_, from: string) => received.add(`${from} to ${names[at]}`));
        await subscriber.subscribe("upgrade");
      }
      await eventually("the messages of all nodes", 30_000, async () => {
        await Promise.all(publishers.map((publisher, at) => publisher.publish("upgrade", names[at] as string)));
        expect([...received].sort()).toEqual(names.flatMap((from) => names.map((to) => `${from} to ${to}`)));
        return true;
      });
    } finally {
      for (const client of [...publishers, ...subscribers]) client.disconnect();
    }
  }

  async serves(): Promise<void> {
    await Promise.all([this.counters.more(BETWEEN), this.load.everyShardWrites(SHARDS)]);
  }

  /** Has the coordinator write a small hash into each shard, and reads all such hashes back. */
  async writeAcrossShards(): Promise<void> {
    const { host, respPort: port } = this.cluster.node("node-1");
    const asker = await Asker.connect({ host, port });
    const keys = keysOfShards(this.cluster.file, 1).map(({ key }) => `hash-${this.#hashes.length}:{${key}}`);
    const script = "for _, key in ipairs(KEYS) do redis.call('hset', key, 'z', 1, 'a', 2, 'm', 3) end return #KEYS";
    try {
      expect(await asker.ask(["eval", script, `${keys.length}`, ...keys])).toBe(`${keys.length}`);
      this.#hashes.push(...keys);
      for (const key of this.#hashes) expect(await asker.ask(["hmget", key, "z", "a", "m"])).toBe('["1" "2" "3"]');
    } finally {
      asker.close();
    }
  }

  /** Backs the cluster up with the command line of the last release. */
  async backUp(): Promise<{ code: number | null; output: string }> {
    const { host, respPort } = this.cluster.node("node-1");
    const directory = join(this.cluster.dataOf("node-1"), "..", "backups");
    return await run(
      process.execPath,
      [await releasedSherd(), "backup", directory, "--host", host, "--port", `${respPort}`],
      {},
    );
  }

  /** Runs `sherd cluster upgrade` with the new version. */
  ask(...args: string[]): Promise<{ code: number | null; output: string }> {
    return sherd("cluster", "upgrade", "--http-port", `${this.cluster.node("node-1").httpPort}`, ...args);
  }

  async end(): Promise<void> {
    await Promise.all([this.load.stop(), this.counters.stop()]);
    await this.load.verify(this.cluster.connect());
    expect(this.load.violations).toEqual([]);
    expect(this.counters.wrong).toEqual([]);
    expect(await this.counters.differences(this.cluster.connect())).toEqual([]);
  }
}

const raisesLevel = isOlderLevel(levelOf(LAST_RELEASE));
/** The test takes three minutes on an idle machine. This limit is for a test that is stuck. */
const LIMIT = { timeout: 1_200_000 };

test.runIf(raisesLevel)(
  "a cluster is upgraded under load, rolls back, loses a node, and finishes the upgrade",
  LIMIT,
  async ({ skip }) => {
    if (!(await historyHasRelease())) skip("not run: this clone has no history");
    const upgrade = await Upgrade.begin();
    const { cluster } = upgrade;

    await upgrade.restart("node-1", "new");
    expect(await upgrade.ask("--finish")).toMatchObject({
      code: 1,
      output: expect.stringMatching(/node-2 runs an older version/),
    });
    await upgrade.restart("node-2", "new");
    await upgrade.writeAcrossShards();
    await upgrade.restart("node-3", "new");
    await upgrade.writeAcrossShards();
    expect(await upgrade.backUp()).toMatchObject({
      code: 0,
      output: expect.stringContaining("a snapshot of"),
    });
    await expectEqualReplicas(cluster);
    // Roll back, on directories to which the new version has written.
    await upgrade.restart("node-1", "old");
    await upgrade.restart("node-2", "old", "SIGKILL");
    await upgrade.restart("node-3", "old");
    await upgrade.writeAcrossShards();
    await upgrade.restart("node-1", "new", "SIGKILL");
    await upgrade.restart("node-2", "new");
    await upgrade.restart("node-3", "new");

    await upgrade.counters.through("node-1");
    await cluster.kill("node-3");
    expect(await upgrade.ask("--finish")).toMatchObject({
      code: 1,
      output: expect.stringMatching(/node-3 cannot be reached/),
    });
    expect(await upgrade.ask("--finish", "--without", "node-3")).toMatchObject({
      code: 0,
      output: expect.stringMatching(`Format level ${LEVEL_NEWEST} is enabled`),
    });
    await upgrade.serves();
    await upgrade.writeAcrossShards();

    // A node that returns with the old version exits with advice and does no harm. With the new version it serves
    // again.
    upgrade.choose("node-3", "old");
    expect((await cluster.spawn("node-3").exited).code).toBe(3);
    expect(cluster.output("node-3")).toMatch(/SHERD_LEVEL_TOO_LOW/);
    await upgrade.restart("node-3", "new");

    // The old version refuses an upgraded directory and leaves it unchanged.
    const identities = cluster.names.map((name) => join(cluster.dataOf(name), "identity.json"));
    for (const identity of identities)
      expect(JSON.parse(readFileSync(identity, "utf8"))).toMatchObject({ format: LEVEL_NEWEST });
    await upgrade.counters.through("node-2");
    await cluster.terminate("node-1");
    const before = readFileSync(identities[0] as string, "utf8");
    upgrade.choose("node-1", "old");
    expect((await cluster.spawn("node-1").exited).code).toBe(3);
    expect(cluster.output("node-1")).toMatch(
      new RegExp(`SHERD_DATA_FORMAT: .*identity.json has format ${LEVEL_NEWEST}`),
    );
    expect(readFileSync(identities[0] as string, "utf8")).toBe(before);
    upgrade.choose("node-1", "new");
    await cluster.start("node-1");
    await upgrade.serves();
    await expectEqualReplicas(cluster);
    await upgrade.end();
  },
);

test.runIf(!raisesLevel)(
  "a cluster of the newest level is upgraded under load, and rolls back even after --finish",
  LIMIT,
  async ({ skip }) => {
    if (!(await historyHasRelease())) skip("not run: this clone has no history");
    const upgrade = await Upgrade.begin();
    const { cluster } = upgrade;
    for (const version of ["new", "old"] as const) {
      for (const name of cluster.names) {
        await upgrade.restart(name, version, name === "node-2" ? "SIGKILL" : "SIGTERM");
        await upgrade.writeAcrossShards();
        if (name === "node-2") await expectEqualReplicas(cluster);
      }
      expect(await upgrade.ask("--finish")).toMatchObject({ code: 0 });
      expect(await upgrade.backUp()).toMatchObject({
        code: 0,
        output: expect.stringContaining("a snapshot of"),
      });
    }
    await upgrade.end();
  },
);
