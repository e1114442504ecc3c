/** What an operator does with the cluster. Each step uses the command line with its default timeouts. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { RespConnection } from "@sherd/client";
import { type NodeSpec, type ProcessCluster, sherd } from "@sherd/testkit";
import { diskBytesIn, dropFromPageCache } from "../large/files.ts";
import { figure } from "../published/figures.ts";
import { withCluster } from "../with-cluster.ts";
import { Clients } from "./clients.ts";
import {
  BULK_KEYS,
  BULK_VALUE_BYTES,
  batchesToDelete,
  checkCount,
  checkSample,
  deleteBatches,
  KEPT_EVERY,
  textOf,
  VALUE_BYTES,
  writeBulk,
} from "./keys.ts";
import { type Figures, measure, measureLoad, measureUnderLoad, type Servers, type Work } from "./measure.ts";
import type { Run } from "./run.ts";

export const STEPS = [
  "load",
  "replicate",
  "restart",
  "serve",
  "reboot",
  "replace",
  "split",
  "compare",
  "backup",
  "restore",
  "delete",
  "scan",
] as const;

/** Clients write this much more while a lost replica is transferred. */
const COPY_BULK_MIB_PER_SECOND = 8;
/** The step `serve` takes 30 s with 30 million keys. */
const SERVE_MS_PER_KEY = 0.001;
/** A rebooting node misses writes of this share of the data's size. */
const MISSED_SHARE = 1 / 8;
/** The cluster refuses to replace a node that has answered recently. */
const SILENCE_MS = 6_000;
const WRITES_BEFORE_KILL_MS = 5_000;

/** Runs a subcommand, which must succeed. */
async function command({ respPort }: NodeSpec, ...args: readonly string[]): Promise<string> {
  const { code, output } = await sherd(...args, "--url", `127.0.0.1:${respPort}`);
  if (code !== 0) throw new Error(`sherd ${args.join(" ")} has failed:\n${output}`);
  return "";
}

async function metricOf({ httpPort }: NodeSpec, series: string): Promise<number> {
  const lines = (await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()).split("\n");
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length) ?? 0);
}

export class Steps implements Servers {
  readonly #run: Run;
  readonly #cluster: ProcessCluster;
  readonly #keys: number;
  /** The node that the clients use, and another one. */
  #leader: NodeSpec;
  #follower: NodeSpec;

  constructor(run: Run, cluster: ProcessCluster) {
    this.#run = run;
    this.#cluster = cluster;
    this.#keys = run.state.keys;
    this.#leader = cluster.firstNode;
    this.#follower = cluster.firstNode;
  }

  get port(): number {
    return this.#leader.respPort;
  }

  pids(): number[] {
    const cluster = this.#cluster;
    return cluster.names.filter((name) => cluster.isRunning(name)).map((name) => cluster.process(name).pid);
  }

  /** Runs a step, and records its figures if the data is still right. */
  async perform(step: (typeof STEPS)[number]): Promise<void> {
    await this.#ready();
    for (const node of this.#cluster.file.nodes) {
      if ((await metricOf(node, 'sherd_raft_role{shard="1",role="leader"}')) === 1) this.#leader = node;
      else this.#follower = node;
    }
    const figures = await this[step]();
    await this.#check(this.port, step === "delete" || this.#run.has("delete"));
    this.#run.record(step, figures);
  }

  load(): Promise<Figures> {
    return measureLoad(this, this.#keys);
  }

  replicate(): Promise<Figures> {
    return this.#underLoad(async () => {
      await command(this.#leader, "cluster", "replicas", "3");
      return this.#ready();
    });
  }

  serve(): Promise<Figures> {
    return this.#underLoad(() => delay(this.#keys * SERVE_MS_PER_KEY, ""));
  }

  async restart(): Promise<Figures> {
    const clients = new Clients(this.port, this.#run.clientLoad, 0);
    await delay(WRITES_BEFORE_KILL_MS);
    await Promise.all([this.#cluster.killAll(), clients.stop()]);
    dropFromPageCache(this.#cluster.directory);
    const figures = await measure(this, () => this.#cluster.startAll().then(() => "until all are ready"));
    await clients.check();
    return figures;
  }

  async reboot(): Promise<Figures> {
    const missedBytes = this.#keys * VALUE_BYTES * MISSED_SHARE;
    await this.#cluster.kill(this.#follower.name);
    await writeBulk(this.port, Math.ceil(missedBytes / BULK_VALUE_BYTES));
    return this.#underLoad(async () => {
      await this.#cluster.start(this.#follower.name);
      await this.#ready();
      return `it has missed ${figure(missedBytes / 1e9)} GB; ${await this.#copies()}`;
    });
  }

  async replace(): Promise<Figures> {
    const { name } = this.#follower;
    await this.#cluster.kill(name);
    rmSync(this.#cluster.dataOf(name), { recursive: true });
    await delay(SILENCE_MS);
    return measureUnderLoad(this, this.#run.clientLoad, COPY_BULK_MIB_PER_SECOND, async () => {
      await command(this.#leader, "cluster", "replace", name);
      await this.#cluster.start(name);
      await this.#ready();
      return this.#copies();
    });
  }

  split(): Promise<Figures> {
    return this.#underLoad(async () => {
      await command(this.#leader, "cluster", "reshard", "--shards", "2", "--wait");
      return this.#run.has("delete") ? "only after the deletion" : "";
    });
  }

  compare(): Promise<Figures> {
    return this.#underLoad(() => command(this.#leader, "cluster", "verify"));
  }

  backup(): Promise<Figures> {
    return this.#underLoad(async () => {
      await command(this.#leader, "backup", this.#backups, "--keep", "1");
      return `${figure(diskBytesIn(this.#backups) / 1e9)} GB`;
    });
  }

  /** The target is a new cluster, which has no clients yet. */
  restore(): Promise<Figures> {
    return withCluster(
      { nodes: 1, shards: 1, args: ["--memory-mib", `${this.#run.state.memoryMib}`] },
      async (target) => {
        const port = target.firstNode.respPort;
        const figures = await measure({ port, pids: () => target.pids }, () =>
          command(target.firstNode, "restore", this.#backups),
        );
        await this.#check(port, false);
        return figures;
      },
    );
  }

  delete(): Promise<Figures> {
    const batches = batchesToDelete(this.#keys);
    return this.#underLoad(() => deleteBatches(this.port, batches).then(() => ""));
  }

  /** After a restart, nothing is known about the tombstones that the deletion has left. */
  async scan(): Promise<Figures> {
    await this.restart();
    return measure(this, async () => {
      const connection = await RespConnection.open({ host: "127.0.0.1", port: this.port });
      let [cursor, found] = ["0", 0];
      do {
        const reply = await connection.call(["SCAN", cursor, "COUNT", "1000"]);
        if (!Array.isArray(reply)) throw new Error("SCAN has failed", { cause: reply });
        cursor = textOf(reply[0]);
        found += (reply[1] as unknown[]).length;
      } while (cursor !== "0");
      connection.close();
      if (found < this.#keys / KEPT_EVERY + BULK_KEYS) throw new Error(`SCAN has found only ${found} keys`);
      return "";
    });
  }

  get #backups(): string {
    return join(this.#run.directory, "backups");
  }

  #underLoad(work: Work): Promise<Figures> {
    return measureUnderLoad(this, this.#run.clientLoad, 0, work);
  }

  #ready(): Promise<string> {
    return command(this.#leader, "wait", "--ready");
  }

  async #copies(): Promise<string> {
    return `copies: ${await metricOf(this.#follower, 'sherd_snapshots_installed_total{shard="1"}')}`;
  }

  async #check(port: number, isMostDeleted: boolean): Promise<void> {
    await checkCount(port, this.#keys, isMostDeleted);
    await checkSample(port, this.#keys, isMostDeleted);
  }
}
