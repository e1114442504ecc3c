import { META_GROUP } from "sherd/core/base";
import type { DiskOperationKind } from "sherd/core/env";
import {
  drawEngine,
  Harness,
  KIB,
  NO_COMPARISON,
  namedSituation,
  RECOVERS,
  type Setup,
  situationOf,
} from "../harness.ts";
import type { SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { finishLoads, Load } from "./load.ts";

export const FAULTY_DISKS = "faulty-disks";

/** Consecutive seeds, from 1 on, play these in turn. */
export const SITUATIONS = [
  "store reads hang",
  "one WAL is slow",
  "all WALs are slow",
  "one WAL is slow again and again",
  "store writes hang",
  "WAL writes hang",
  "store syncs hang",
  "all stores are slow",
] as const;

/** A request may wait for PROMPT_MS, from these times after the fault on. */
const HANG_MS_MAX = 4_500;
const SLOWDOWN_MS_MAX = 20_000;
const PROMPT_MS = 250;
const PATIENCE = { invariant: RECOVERS, msMax: 60_000 };
const SERVES = "a shard with a healthy quorum serves in bounded time";
const SETTLE = "leaders settle on slow disks";
const READINESS = "only a stuck disk fails readiness";

export const playFaultyDisks = (world: World, options: DriverOptions): number =>
  new Run(world, options).play(namedSituation(options, SITUATIONS, String) ?? situationOf(world, SITUATIONS));

const leads = ({ node }: SimHost): boolean => [...(node?.replicas() ?? [])].some((replica) => replica.leads);
/** Whether the node leads a group that comes back to it after a fault, which the meta group does not. */
export const leadsReturningGroup = ({ node }: SimHost): boolean =>
  [...(node?.replicas() ?? [])].some((replica) => replica.leads && replica.group !== META_GROUP);
const reports = ({ node }: SimHost, reason: string): boolean =>
  node?.inspect().problems.some(({ kind }) => kind === reason) === true;

class Run extends Harness {
  readonly #random: Random = this.world.random.stream(FAULTY_DISKS);
  #loads: readonly Load[] = [];

  constructor(world: World, { nodes, shards, engine = drawEngine(world), sabotage }: DriverOptions) {
    const setup: Setup = {
      nodes: Math.max(3, nodes),
      shards,
      sabotage,
      comparison: NO_COMPARISON,
      engine,
      log: { segmentBytes: 4096 * KIB },
      sizes: { store: { cacheBytesMax: 16 * KIB, memtableBytesMax: 128 * KIB, flushBytes: 32 * KIB } },
    };
    super(world, setup, PATIENCE);
  }

  play(situation: (typeof SITUATIONS)[number]): number {
    const { hosts } = this;
    this.cluster.start();
    this.runFor(3_000);
    this.#loads = hosts.map((host) => new Load(this.world, host));
    this.runFor(this.#random.between(5_000, 7_000));
    const victim = this.#random.pick(hosts.filter(leadsReturningGroup));
    this.world.trace.event(`fault: ${situation} (${victim.name})`);
    this.world.coverage.count(`fault: ${situation}`);
    this.#situations[situation](victim);
    for (const host of hosts) {
      host.heal();
      if (!host.alive) host.start();
    }
    const requests = finishLoads(this.#loads);
    this.recovery.awaitService();
    this.checkReplicas();
    return requests;
  }

  readonly #situations: Readonly<Record<(typeof SITUATIONS)[number], (victim: SimHost) => void>> = {
    "store reads hang": (victim) => this.#hang(victim, "store read"),
    "store writes hang": (victim) => this.#hang(victim, "store write"),
    "store syncs hang": (victim) => this.#hang(victim, "store sync"),
    "WAL writes hang": (victim) => this.#hang(victim, "WAL write"),
    "one WAL is slow": (victim) => {
      this.#slowDown([victim], "WAL write", 300);
      this.runFor(SLOWDOWN_MS_MAX);
      this.#checkServiceWithout(victim, 10_000);
      this.#checkReports(victim, "disk-slow");
    },
    "one WAL is slow again and again": (victim) => {
      const [firstMs, secondMs] = [this.#measureReturn(victim), this.#measureReturn(victim)];
      if (secondMs < firstMs + 8_000)
        throw new Violation(SETTLE, `${victim.name} could lead after ${firstMs} ms, and then after ${secondMs} ms`);
    },
    "all WALs are slow": () => {
      this.#slowDown(this.hosts, "WAL write", this.#random.pick([100, 300, 430, 800]));
      this.#checkSettled(25_000);
      const blamed = this.hosts.find((host) => reports(host, "disk-slow"));
      if (blamed !== undefined) throw new Violation(SETTLE, `${blamed.name} takes its disk for the slowest`);
    },
    "all stores are slow": () => {
      this.#slowDown(this.hosts, "store write", 3_500);
      this.#checkSettled(25_000);
    },
  };

  #hang(victim: SimHost, kind: DiskOperationKind): void {
    const { operations } = victim.disk;
    operations.delays.set(kind, () => Number.POSITIVE_INFINITY);
    this.waitUntil(`a ${kind} hangs`, () => operations.isLate);
    if (this.#random.chance(0.3)) for (const load of this.#loads) load.readsOnly = true;
    this.runFor(HANG_MS_MAX);
    this.#checkServiceWithout(victim, 3_000);
    this.#checkReports(victim, "disk-stuck");
    this.#checkServiceWithout(victim, 5_000);
    // A node whose WAL hangs has exited by now.
    if (kind === "WAL write") return;
    for (const { group } of victim.node?.replicas() ?? []) {
      for (const { node, process } of this.hosts) {
        const target = victim.node?.replicaOf(group)?.id;
        if (target !== undefined && node?.replicaOf(group)?.leads === true)
          process?.run(() => node.raft.transferLeader(group, target));
      }
    }
    this.#checkNeverLeads(victim, 2_000);
    victim.heal();
    this.waitUntil(`${victim.name} leads again`, () => leads(victim));
  }

  /**
   * Slows the WAL until the node leads nothing, and waits until it leads again. Returns the time from the end of the
   * fault until it may lead. The rest is left out, because a leader stays while its own node's clients use it most.
   */
  #measureReturn(victim: SimHost): number {
    this.#slowDown([victim], "WAL write", 200);
    this.waitUntil(`${victim.name} leads nothing`, () => !leads(victim));
    victim.heal();
    const healedMs = this.world.nowMs;
    const mayLead = (): boolean => leads(victim) || victim.node?.components.eligibility.isIneligible === false;
    this.waitUntil(`${victim.name} may lead again`, mayLead);
    const elapsedMs = this.world.nowMs - healedMs;
    this.waitUntil(`${victim.name} leads again`, () => leads(victim));
    return elapsedMs;
  }

  #checkServiceWithout(victim: SimHost, forMs: number): void {
    const fromMs = this.world.nowMs;
    this.runFor(forMs);
    for (const load of this.#loads) {
      const complaint = load.host === victim ? undefined : load.complaintSince(fromMs, PROMPT_MS);
      if (complaint !== undefined) throw new Violation(SERVES, complaint);
    }
    this.#checkNeverLeads(victim, 0);
  }

  #checkNeverLeads(victim: SimHost, forMs: number): void {
    this.world.runFor(forMs, () => leads(victim));
    if (leads(victim)) throw new Violation("a node with a faulty disk does not lead", `${victim.name} leads`);
  }

  #checkReports(victim: SimHost, reason: "disk-slow" | "disk-stuck"): void {
    for (const host of this.hosts) {
      const status = host.node?.inspect();
      const detail = `${host.name} reports ${JSON.stringify(status?.problems)}`;
      if (!reports(host, host === victim ? reason : "peer-disk"))
        throw new Violation("every node reports a faulty disk", detail);
      if (status?.ready !== (host !== victim || reason === "disk-slow")) throw new Violation(READINESS, detail);
    }
  }

  #checkSettled(afterMs: number): void {
    const { hosts, elections } = this.cluster;
    this.runFor(afterMs);
    const before = elections.length;
    for (let second = 0; second < 30; second += 1) {
      this.runFor(1_000);
      if (elections.length > before) throw new Violation(SETTLE, "a leader has changed");
      if (hosts.some((host) => reports(host, "no-leader"))) throw new Violation(SETTLE, "a group has no leader");
      if (hosts.some((host) => reports(host, "disk-stuck")))
        throw new Violation(READINESS, "a slow disk counts as stuck");
    }
  }

  #slowDown(hosts: readonly SimHost[], kind: DiskOperationKind, meanMs: number): void {
    for (const { disk } of hosts) disk.operations.delays.set(kind, () => meanMs * this.#random.between(0.8, 1.2));
  }
}
