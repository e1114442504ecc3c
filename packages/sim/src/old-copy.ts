/**
 * Runs in which a node is restored from a volume snapshot of its last run. That can split a group's history, so the usual
 * checkers do not apply. A run checks instead that the copy is refused if a leader knows better, and that a split is
 * reported, and that a replica keeps the acknowledged writes.
 */

import { groupId, index, META_GROUP, type ReplicaId } from "sherd/core/base";
import type { Node } from "sherd/core/node";
import {
  comparisonOf,
  isRemoved,
  POSSIBLE_SPLIT_ADVICE,
  replaceAfter,
  requestCheck,
} from "sherd/core/replication/cluster";
import type { Replica } from "sherd/core/replication/replica";
import { Harness, KIB, NO_COMPARISON, namedSituation, type Setup } from "./harness.ts";
import { reliableNetwork } from "./network/index.ts";
import { NO_CHECKS, type SimHost } from "./node/index.ts";
import type { DriverOptions } from "./run-options.ts";
import { suspendHistories } from "./without-histories.ts";
import { call, interpretReply } from "./workload/index.ts";
import { type Random, Violation, type World } from "./world/index.ts";

export const OLD_COPY = "old-copy";

const SHARD = groupId(1);
const PATIENCE = { msMax: 20_000, pollMs: 20 };
/** An idle group is quiescent after this time. */
const QUIESCENT_MS = 6_000;
const LOST_WRITES_MAX = 10;
const SHORT_LOG = { segmentBytes: 64 * KIB, frameBytesMax: 32 * KIB, retainedBytesMax: 128 * KIB };
const REPLACE_AFTER_MS = 10_000;
const KEEPS_BOTH = "both sides of a split are kept";

interface Situation {
  readonly what: string;
  readonly play: (run: OldCopyRun) => void;
  /** The cluster begins without the histories of its logs, so only Raft's own messages can reveal a split. */
  readonly lacksHistories?: true;
  readonly nodes?: number;
  readonly hasShortLog?: true;
}

/** A seed selects the situation whose position is its remainder. */
export const OLD_COPY_SITUATIONS: readonly Situation[] = [
  { what: "the leader is quiescent", play: (run) => run.restoreUnderLeader() },
  { what: "a later term has a shorter log", play: (run) => run.split("later", 0) },
  { what: "a later term has a longer log", play: (run) => run.split("later", 2 * LOST_WRITES_MAX) },
  { what: "the same term has a second leader with a shorter log", play: (run) => run.split("same", 0) },
  {
    what: "the same term has a second leader with a longer log",
    play: (run) => run.split("same", 2 * LOST_WRITES_MAX),
  },
  { what: "only a heartbeat shows the lost entries", play: (run) => run.restoreUnderLeader(), lacksHistories: true },
  {
    what: "only the entries show the second leader of a term",
    play: (run) => run.split("same", 2 * LOST_WRITES_MAX),
    lacksHistories: true,
  },
  { what: "an election follows the second leader of a term", play: (run) => run.splitAndElect() },
  { what: "an old release has mixed two histories", play: (run) => run.splitAndElect(), lacksHistories: true },
  { what: "the leader offers a snapshot", play: (run) => run.splitAndTruncate(), hasShortLog: true },
  { what: "the intact replica has been replaced", play: (run) => run.splitAndReplace(false), nodes: 4 },
  { what: "the replaced replica restarts", play: (run) => run.splitAndReplace(true), nodes: 4 },
  { what: "a restart has erased the evidence of a split", play: (run) => run.splitAndForget(), lacksHistories: true },
];

/** Returns the number of operations. */
export function playOldCopy(world: World, options: DriverOptions): number {
  const situation =
    namedSituation(options, OLD_COPY_SITUATIONS, ({ what }) => what) ??
    (OLD_COPY_SITUATIONS[Number(options.seed % BigInt(OLD_COPY_SITUATIONS.length))] as Situation);
  const resumeHistories = situation.lacksHistories && suspendHistories();
  try {
    const run = new OldCopyRun(world, options, situation, resumeHistories);
    situation.play(run);
    return run.cluster.recorder.operations;
  } finally {
    resumeHistories?.();
  }
}

const replicaOn = (host: SimHost): Replica | undefined => host.node?.replicaOf(SHARD);

const listsSplit = ({ node }: SimHost): boolean =>
  node !== undefined &&
  comparisonOf(node.map).mismatches.some(({ group, outcome }) => group === SHARD && outcome === "split");
const reportsSplit = ({ node }: SimHost): boolean =>
  node?.inspect().problems.some(({ kind, text }) => kind === "replica-diverged" && text.includes("shard 1")) === true;
const listsMismatch = ({ node }: SimHost): boolean =>
  node !== undefined && comparisonOf(node.map).mismatches.length > 0;
const asksOperator = ({ node }: SimHost): boolean =>
  node?.inspect().problems.some(({ text }) => text.includes(POSSIBLE_SPLIT_ADVICE)) === true;

function keepsRows(host: SimHost, id: ReplicaId | undefined): boolean {
  const replica = replicaOn(host);
  if (replica === undefined || replica.id !== id) return false;
  return replica.corruption === undefined && replica.transfers.counts.installed === 0;
}

/** The side of a split that has the acknowledged writes, as it was before its node went down. */
interface IntactSide {
  readonly intact: SimHost;
  readonly replica: Replica;
  readonly acknowledged: number;
}

class OldCopyRun extends Harness {
  readonly #random: Random = this.world.random.stream(OLD_COPY);
  /** Undefined if the cluster has had histories from its start. */
  readonly #resumeHistories: (() => void) | undefined;

  constructor(
    world: World,
    { engine, sabotage }: DriverOptions,
    { lacksHistories, nodes = 3, hasShortLog }: Situation,
    resumeHistories: (() => void) | undefined,
  ) {
    const setup: Setup = {
      nodes,
      copies: 3,
      ...(lacksHistories && { comparison: NO_COMPARISON, mayDiffer: true }),
      watch: () => NO_CHECKS,
      network: reliableNetwork(0.1, 1),
      log: hasShortLog && SHORT_LOG,
      diskWriteMs: [0.1, 1],
      engine,
      sabotage,
    };
    super(world, setup, PATIENCE);
    this.#resumeHistories = resumeHistories;
    this.cluster.start();
    this.runFor(3_000);
  }

  restoreUnderLeader(): void {
    const restored = this.#random.pick(this.#followers());
    const restore = restored.copyDisk();
    this.#write(1 + this.#random.below(LOST_WRITES_MAX));
    this.runFor(QUIESCENT_MS);
    restored.process?.crash("power");
    restore();
    const isRefused = (): boolean => restored.refusal?.code === "SHERD_DATA_OLDER_COPY";
    restored.start();
    this.waitUntil("an old copy is refused", isRefused);
    this.#write(1);
    this.#crashAll();
    restored.start();
    this.waitUntil("an old copy stays refused", isRefused);
  }

  split(term: "same" | "later", laterWrites: number): void {
    this.#rejoin(this.#fork(term, laterWrites));
  }

  /** Both logs have the same term at every index, and the leader is of a later term. */
  splitAndElect(): void {
    const side = this.#fork("same", 4 * LOST_WRITES_MAX);
    const leader = this.leaderOf(SHARD);
    leader.process?.crash("power");
    leader.start();
    this.#write(1);
    this.#rejoin(side);
  }

  /** While a history is not stored, a restart loses the checksums of the terms that a flush has reached. */
  splitAndForget(): void {
    const side = this.#fork("same", 4 * LOST_WRITES_MAX);
    const running = this.others(side.intact);
    for (const { process, store } of running) process?.run(() => store?.flushToTables(() => {}));
    this.runFor(1_000);
    this.#crashAll();
    for (const host of running) host.start();
    this.#write(1);
    this.#rejoin(side);
  }

  /** After the restart, only the stored history knows of the split. A new leader would first try an append. */
  splitAndTruncate(): void {
    const side = this.#fork("later", 2 * LOST_WRITES_MAX);
    this.#truncateLog();
    for (const host of [...this.#followers(), this.leaderOf(SHARD)]) {
      host.process?.crash("power");
      host.start();
    }
    this.#truncateLog();
    this.#rejoin(side);
  }

  #truncateLog(): void {
    this.#write(1);
    const { committed } = replicaOn(this.leaderOf(SHARD)) as Replica;
    this.waitUntil("the log is truncated", () => {
      this.#write(1, 0, 8 * KIB);
      return this.hosts.every(({ node }) => node === undefined || node.components.host.log.first(SHARD) > committed);
    });
  }

  /** No leader ever sends a message to the intact replica, because it is no longer a member. */
  splitAndReplace(restarts: boolean): void {
    const side = this.#fork("later", 1);
    const { intact, replica } = side;
    const knowsRemoval = ({ node }: SimHost): boolean =>
      node !== undefined && isRemoved(node.map, intact.info.id, SHARD, replica.id);
    this.#onLeader((node) =>
      node.changeMembers(
        (draft) => replaceAfter(draft, REPLACE_AFTER_MS),
        () => {},
      ),
    );
    this.runFor(REPLACE_AFTER_MS);
    this.waitUntil("a dead node is replaced", () => this.hosts.some(knowsRemoval));
    if (restarts) {
      intact.start();
      this.waitUntil("a dead node is replaced", () => knowsRemoval(intact), { pollMs: 0.1 });
      intact.process?.crash("power");
    }
    this.#rejoin(side);
  }

  /** The copy forms a quorum with a lagging node, while the only node with some acknowledged writes is down. */
  #fork(term: "same" | "later", laterWrites: number): IntactSide {
    const leader = this.leaderOf(SHARD);
    const restored = this.#random.pick(this.#followers());
    const other = this.#followers().find((host) => host !== restored) as SimHost;
    const bystanders = this.hosts.filter((host) => replicaOn(host) === undefined);
    // If the leader is the node that lags, the copy also forgets its part in the next election.
    const [lagging, intact] = term === "same" ? [leader, other] : [other, leader];
    const restore = restored.copyDisk();
    for (const host of [lagging, ...bystanders]) host.process?.crash("power");
    const acknowledged = 3 + this.#random.below(LOST_WRITES_MAX - 2);
    this.#write(acknowledged, 200);
    const replica = replicaOn(intact) as Replica;
    this.#crashAll();
    restore();
    for (const host of [restored, lagging, ...bystanders]) host.start();
    this.leaderOf(SHARD);
    this.#write(laterWrites);
    this.runFor(1_000);
    return { intact, replica, acknowledged };
  }

  #rejoin({ intact, replica, acknowledged }: IntactSide): void {
    const { hosts } = this;
    const leader = this.leaderOf(SHARD);
    const { host } = (leader.node as Node).components;
    // The intact replica may not have recorded the commit of its last entry.
    const termThere = host.log.term(SHARD, index(replica.committed - 1));
    const hasHidingLeader = (): boolean =>
      termThere === replica.term && hosts.map(replicaOn).some((one) => one?.leads === true && one.term > replica.term);
    intact.start();
    this.waitUntil("a split is reported", () => hosts.some(reportsSplit) || hasHidingLeader());
    const isHidden = hasHidingLeader();
    if (isHidden) this.world.coverage.count("old copy: indexes and terms hide the split");
    // Only the exchange of histories keeps such logs apart. Once they are mixed, the comparison must not rebuild either side.
    const mayMix = isHidden && this.#resumeHistories !== undefined;
    if (mayMix) {
      this.#resumeAndCompare();
      this.waitUntil("a split is reported", () => hosts.some((one) => reportsSplit(one) || listsMismatch(one)));
      if (!hosts.some(reportsSplit) && !hosts.some(listsSplit)) return this.#expectQuestion(replica.term);
    }
    // If the intact node has the highest term, it leads, and the other two stop.
    this.waitUntil("a split is reported", () => hosts.some(reportsSplit));
    const reporter = hosts.find(reportsSplit) as SimHost;
    if (reporter === intact) this.#write(1);
    this.runFor(1_000);
    if (!keepsRows(intact, replica.id)) throw new Violation(KEEPS_BOTH, `${intact.name} has given up its rows`);
    const kept = replicaOn(intact) as Replica;
    if (!mayMix && kept.keys > acknowledged)
      throw new Violation("two histories are not mixed", `${kept.keys} keys instead of ${acknowledged}`);
    if (!hosts.some(({ node }) => node?.replicaOf(META_GROUP)?.hasDiverged))
      this.waitUntil("a split is reported", () => hosts.some(listsSplit));
    this.#crashAll();
    reporter.start();
    this.waitUntil("a split is reported after a restart", () => reportsSplit(reporter));
  }

  #resumeAndCompare(): void {
    // A change of leader can reveal the split meanwhile. If two replicas stop, the shard has no leader any more.
    const hasQuorum = (): boolean => this.hosts.filter((host) => replicaOn(host)?.hasDiverged).length < 2;
    this.runFor(3_000);
    this.#resumeHistories?.();
    this.runFor(3_000);
    if (hasQuorum()) this.#onLeader((node) => node.changeComparison(requestCheck(0), () => {}));
  }

  /** Further checks change nothing, although the operator has acknowledged the finding and the nodes have restarted. */
  #expectQuestion(splitTerm: number): void {
    if (this.hosts.every((host) => (replicaOn(host)?.history.terms[0]?.term ?? 0) < splitTerm))
      throw new Violation("a split is reported", "no replica has stopped, although all histories reach the split");
    this.world.coverage.count("old copy: a restart without stored histories erases the evidence of a split");
    const replicas = this.hosts.map((host) => replicaOn(host)?.id);
    const expectKept = (): void => {
      this.runFor(3_000);
      const changed = this.hosts.find((host, at) => !keepsRows(host, replicas[at]));
      if (changed !== undefined) throw new Violation(KEEPS_BOTH, `${changed.name} has given up its rows`);
    };
    for (let checks = 0; checks < 2; checks += 1) {
      expectKept();
      this.#crashAll();
      for (const host of this.hosts) host.start();
      this.runFor(3_000);
      // An election can still reveal the split.
      if (this.hosts.some(reportsSplit)) break;
      this.#onLeader((node) =>
        node.changeComparison(
          (record) => ({ ...record, mismatches: [] }),
          () => {},
        ),
      );
      this.waitUntil("a mismatch can be acknowledged", () => !this.hosts.some(listsMismatch));
      this.#onLeader((node) => node.changeComparison(requestCheck(0), () => {}));
      this.waitUntil("a split is reported", () => this.hosts.some(listsMismatch));
    }
    expectKept();
    if (!this.hosts.some((host) => asksOperator(host) || reportsSplit(host)))
      throw new Violation("a split is reported", "no node says that both sides must be saved");
  }

  #onLeader(action: (node: Node) => void): void {
    const { process, node } = this.leaderOf(SHARD);
    process?.run(() => action(node as Node));
  }

  #write(count: number, pauseMs = 0, valueBytes = 0): void {
    const { recorder } = this.cluster;
    for (let written = 0; written < count; written += 1) {
      const [leader, key] = [this.leaderOf(SHARD), `key${recorder.operations}`];
      const operation = recorder.begin(OLD_COPY, key, { kind: "set", keys: [key], valueBytes });
      let outcome: string | undefined;
      leader.process?.run(() =>
        call(leader, operation, false, (reply) => {
          outcome = interpretReply(operation, reply);
        }),
      );
      this.waitUntil("a quorum accepts writes", () => outcome === "done");
      this.runFor(pauseMs);
    }
  }

  #followers(): SimHost[] {
    const leader = this.leaderOf(SHARD);
    return this.hosts.filter((host) => host !== leader && replicaOn(host) !== undefined);
  }

  #crashAll(): void {
    for (const host of this.hosts) host.process?.crash("power");
  }
}
