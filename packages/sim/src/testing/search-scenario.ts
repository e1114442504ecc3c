import { type CoverageProbe, concatBytes, observeCoverage } from "sherd/core/base";
import { INDEX_LIMITS, type IndexLimits, type ShardIndexes, Task } from "sherd/core/execution/indexing";
import { onTestFinished } from "vitest";
import { type Argv, type Seen, showReply } from "../checkers/model/index.ts";
import type { ClusterOptions } from "../cluster.ts";
import { replaceMethods, type Sabotage, type SimHost, type Sizes } from "../node/index.ts";
import { ClientConnection } from "../workload/connection.ts";
import { encode, seenOf } from "../workload/requester.ts";
import { Scenario } from "./scenario.ts";

const TINY_LIMITS: IndexLimits = {
  ...INDEX_LIMITS,
  blockBytes: 64,
  tailKeys: 8,
  tailMs: 200,
  mergeFactor: 2,
  dueMarks: 8,
  scanKeys: 16,
};

export const CREATE = "FT.CREATE i PREFIX 1 d: SCHEMA t TAG n NUMERIC";

export interface SearchSetting {
  readonly limits?: Partial<IndexLimits>;
  readonly sizes?: Partial<Sizes>;
  /** The default is one node with one shard. */
  readonly cluster?: Partial<ClusterOptions>;
  readonly sabotage?: Sabotage;
}

/** Counts the scans of keys, and holds them back while `held` is set. */
interface Scans {
  count: number;
  held?: (() => void)[] | undefined;
}

const watching = (scans: Scans): Sabotage => ({
  store: (store) =>
    replaceMethods(store, {
      scanKeys(database, range, done) {
        const scan = (): void => store.scanKeys(database, range, done);
        scans.count += Number(range.withRows === true);
        if (scans.held?.push(scan) === undefined) scan();
      },
    }),
});

/** A cluster with tiny index segments. Create it inside a test. */
export class SearchScenario extends Scenario {
  readonly scans: Scans;

  constructor({ limits, sizes, cluster, sabotage }: SearchSetting = {}) {
    const scans = { count: 0 };
    const allSizes = { ...sizes, indexes: { ...TINY_LIMITS, ...limits } };
    const hooks = { ...watching(scans), ...sabotage };
    super(1n, { nodes: 1, sabotage: hooks, sizes: allSizes, ...cluster });
    this.scans = scans;
    observeCoverage((name) => this.world.coverage.count(name));
    onTestFinished(() => observeCoverage(undefined));
  }

  get host(): SimHost {
    return this.cluster.hosts[0]!;
  }

  indexesOn(host: SimHost = this.host): ShardIndexes {
    return host.node!.replicaOf(this.group)!.indexes!;
  }

  /** How often a coverage probe has been reached. */
  countOf(probe: CoverageProbe): number {
    return new Map(this.world.coverage.entries()).get(probe) ?? 0;
  }

  /** Sends a pipeline without waiting. */
  post(commands: readonly (string | Argv)[], host: SimHost = this.host) {
    const replies: Seen[] = [];
    const connection = ClientConnection.open(this.world, this.world.random.stream("clients"), host, false, {
      onReply: (reply) => void replies.push(seenOf(reply)),
      onBroken: () => undefined,
    })!;
    connection.send(concatBytes(commands.map((one) => encode(typeof one === "string" ? one.split(" ") : one))));
    /** Returns the replies, of which some are missing after a crash. */
    const wait = (): Seen[] => {
      this.waitUntil("the replies", () => replies.length === commands.length || connection.broken, { msMax: 40_000 });
      connection.close();
      return replies;
    };
    return { connection, replies, wait };
  }

  /** Returns the last reply. */
  ask(...commands: readonly (string | Argv)[]): string {
    return showReply(this.post(commands).wait().at(-1) ?? null);
  }

  /** Writes the hashes `d:0` to `d:(count - 1)`. */
  fill(count: number, fields = "t a"): void {
    this.ask(...Array.from({ length: count }, (_, at) => `HSET d:${at} ${fields} n ${at}`));
  }

  count(query = "*", host: SimHost = this.host): string {
    return showReply(this.post([["FT.SEARCH", "i", query, "LIMIT", "0", "0"]], host).wait());
  }

  /** Waits until the tails are on disk, and their roots in SSTables. */
  flush(): void {
    this.runFor(1_000);
    const flushes: unknown[] = [];
    this.host.process!.run(() => this.host.store!.flushToTables(() => flushes.push(true)));
    this.waitUntil("the flush", () => flushes.length > 0);
  }

  restart(host: SimHost = this.host): void {
    host.process?.crash("process");
    host.start();
    this.waitUntil("the restart", () => host.node?.status().ready === true);
  }

  /** Passes each time slice of the following searches, except for its first, to `delay`. */
  delaySearches(delay: (slice: () => void) => void): void {
    const [{ admission }, process, { searches }] = [this.host.node!, this.host.process!, this.indexesOn()];
    const [enqueue, poll] = [admission.enqueue.bind(admission), searches.poll.bind(searches)];
    const tasks = new Set<unknown>();
    let isPolling = false;
    searches.poll = (...args) => {
      isPolling = true;
      poll(...args);
      isPolling = false;
    };
    admission.enqueue = (...args) => {
      if (tasks.has(args[0])) return delay(() => process.run(() => enqueue(...args)));
      if (isPolling && args[0] instanceof Task) tasks.add(args[0]);
      enqueue(...args);
    };
  }
}
