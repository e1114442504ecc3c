import { type GroupId, LEVEL_1, LEVEL_NEWEST, slot } from "sherd/core/base";
import {
  type ClusterMap,
  clusterSettingsOf,
  comparisonOf,
  coordinatorOf,
  placementsOf,
  requestCheck,
  unsetSafeSettings,
} from "sherd/core/replication/cluster";
import type { Handovers, Operation } from "./checkers/index.ts";
import type { Cluster } from "./cluster.ts";
import type { Members } from "./members.ts";
import type { SimHost } from "./node/index.ts";
import { shardOf } from "./plan.ts";
import { compareReplicas } from "./replica-states.ts";
import { RollingUpgrade } from "./upgrade.ts";
import { call, interpretReply, KeyspaceScanner, type Recorder, StreamClient, slotOf } from "./workload/index.ts";
import { Violation, type World } from "./world/index.ts";

/**
 * The time in which the cluster must recover after the last fault. It covers an election, a snapshot transfer and the
 * timeouts of stuck requests.
 */
const LIVENESS_MS = 30_000;
/**
 * The recovery time if replicas must still be created or moved, which happens one at a time. With the smallest chunks
 * that a run can draw, one snapshot takes up to 30 s.
 */
const MEMBERS_MS = 180_000;
const POLL_MS = 50;
/** The reads per poll that outnumber the requests of the clients that are still running. */
const ATTRACTING_READS = 3;
/** The client name of the verification reads and writes that follow the last fault. */
export const FINAL = "final";

/** The steps of a run after its last fault. Each runs the cluster until it has recovered in one respect, or throws. */
export class Recovery {
  readonly #world: World;
  readonly #plan: ClusterMap;
  readonly #hosts: readonly SimHost[];
  readonly #recorder: Recorder;
  readonly #handovers: Handovers;
  readonly #intactHosts: () => readonly SimHost[];

  constructor(world: World, cluster: Cluster, intactHosts: () => readonly SimHost[]) {
    this.#world = world;
    this.#plan = cluster.plan;
    this.#hosts = [...cluster.hosts, ...cluster.spares];
    this.#recorder = cluster.recorder;
    this.#handovers = cluster.handovers;
    this.#intactHosts = intactHosts;
  }

  /** Cuts the power of all hosts, so that every node must recover the current membership from its own disk. */
  restartMembers(members: Members): void {
    this.#awaitMembers(members);
    this.#world.trace.event("the power fails everywhere");
    for (const { process } of this.#hosts) process?.crash("power");
    this.#awaitMembers(members);
  }

  #awaitMembers(members: Members): void {
    const sinceMs = this.#world.nowMs;
    this.#world.run(sinceMs + MEMBERS_MS, () => members.isStable);
    if (members.isStable) return;
    const invariant = "replicas converge to the planned placement";
    throw new Violation(invariant, `not within ${MEMBERS_MS} ms. ${members.situation} ${this.#situation()}`);
  }

  /** Waits until every shard accepts a write through each of the hosts. */
  awaitWrites(hosts: readonly SimHost[], invariant = "a quorum serves while one node keeps failing"): void {
    const since = this.#world.nowMs;
    for (const host of hosts) {
      for (const { group } of this.#plan.shards) {
        const key = this.#probeKey(group);
        this.#until(invariant, since, `a write of shard ${group} at ${host.name}`, () => this.#ask(host, "set", key));
      }
    }
  }

  /** Waits until every healthy node serves writes, and all earlier requests have their replies. */
  awaitService(): void {
    const since = this.#world.nowMs;
    this.awaitWrites(this.#intactHosts(), "the cluster recovers after the faults");
    this.#until(
      "every request gets a reply",
      since,
      "the requests in flight",
      () => [...this.#recorder.open].length === 0,
    );
  }

  /** Finishes the upgrade. Nodes with corrupt disks may never return, so the operator declares them dead. */
  awaitNewestLevel(upgrade: RollingUpgrade | undefined): void {
    const dead = this.#hosts.filter(({ mayHaveLostData }) => mayHaveLostData);
    const operator = upgrade ?? new RollingUpgrade(this.#world, this.#hosts, false);
    this.#until("the newest format level becomes active everywhere", this.#world.nowMs, "finishing the upgrade", () => {
      const levels = this.#intactHosts().flatMap(
        ({ node }) => node?.status().groups.map(({ level }) => level) ?? [LEVEL_1],
      );
      const hasCoordinator = this.#intactHosts().every(({ node }) => {
        const group = node && coordinatorOf(node.map);
        return group !== undefined && node?.leaderOf(group) !== undefined;
      });
      if (hasCoordinator && levels.every((level) => level === LEVEL_NEWEST)) return true;
      const away = dead.filter(({ node }) => node === undefined);
      for (const host of this.#intactHosts()) if (operator.ask(host, away)) break;
      return false;
    });
    this.#until("every cluster gets the safe settings", this.#world.nowMs, "the edit of the map", () =>
      this.#intactHosts().every(({ node }) => node && Object.keys(unsetSafeSettings(node.map)).length === 0),
    );
  }

  /** Waits until every healthy node knows the time, and no shard's log time is far ahead of it. */
  awaitTime(): void {
    this.#until("log time comes back", this.#world.nowMs, "the repair of log time", () =>
      this.#intactHosts().every(({ node }) => node?.timeMs !== undefined && node.inspect().logTimesAhead.length === 0),
    );
  }

  /** Waits until every running node, even one with a corrupt disk, has rebuilt its corrupt replicas from its peers. */
  awaitRebuilt(): void {
    const groups = () => this.#hosts.flatMap(({ node }) => node?.status().groups ?? []);
    const isRepaired = (): boolean => groups().every(({ damaged }) => damaged === undefined);
    if (isRepaired()) return;
    this.#world.coverage.count("corrupt replicas rebuilt");
    this.#world.runFor(MEMBERS_MS, isRepaired);
    if (isRepaired()) return;
    const map = this.#intactHosts()[0]?.node?.map;
    const members = JSON.stringify([map?.membership, map && placementsOf(map)]);
    const invariant = "corrupt replicas are rebuilt";
    throw new Violation(invariant, `not within ${MEMBERS_MS} ms. ${members} ${this.#situation()}`);
  }

  /** Sends a shard's only requests through a follower's node, which must become the leader. It needs lowered limits. */
  attractLeader(): void {
    const key = "probe:traffic";
    const group = this.#handovers.ownerOf(slotOf(key));
    const mayLead = ({ node }: SimHost): boolean => node?.components.eligibility.isIneligible === false;
    const host = this.#intactHosts().find((one) => mayLead(one) && one.node?.replicaOf(group)?.leads === false);
    if (host?.node === undefined || !clusterSettingsOf(host.node.map).leadersFollowTraffic) return;
    this.#until("a leader follows the traffic", this.#world.nowMs, `shard ${group} led by ${host.name}`, () => {
      for (let sent = 0; sent < ATTRACTING_READS; sent += 1) this.#ask(host, "get", key);
      return host.node?.replicaOf(group)?.leads === true || !mayLead(host);
    });
    this.#world.coverage.count("leader attracted after the faults");
  }

  #probeKey(group: GroupId): string {
    for (let at = 0; ; at += 1) {
      const key = `probe:${at}`;
      if (shardOf(this.#plan, slot(slotOf(key))) === group) return key;
    }
  }

  /** Reads every key. The reads join the histories, so the checkers notice a lost acknowledged write. */
  readEverything(): void {
    const since = this.#world.nowMs;
    this.#recorder.keys.forEach((key, at) => {
      const host = this.#intactHosts()[at % this.#intactHosts().length] as SimHost;
      this.#until("the cluster recovers after the faults", since, `a read of ${key} at ${host.name}`, () =>
        this.#askAll(host, key),
      );
    });
  }

  /** Runs SCAN and DBSIZE through every healthy node. */
  surveyEverything(): void {
    const { surveys } = this.#recorder;
    for (const host of this.#intactHosts()) {
      const first = surveys.length;
      const scanner = new KeyspaceScanner(`${FINAL} ${host.name}`, this.#world, [host], this.#recorder, false);
      scanner.start();
      // A SCAN of many slots on a slow disk takes long, so the timeout applies to each call, not to the whole scan.
      this.#until(
        "the cluster recovers after the faults",
        () => scanner.heardMs,
        `SCAN and DBSIZE at ${host.name}`,
        () => {
          return new Set(surveys.slice(first).map(({ seen }) => typeof seen)).size === 2;
        },
      );
      scanner.stop();
    }
  }

  /** Reads all entries of the stream in order. */
  readStream(): void {
    const { additions, reads } = this.#recorder.stream;
    if (additions.length === 0) return;
    const reader = new StreamClient(FINAL, "reads", this.#world, this.#intactHosts(), this.#recorder);
    reader.start();
    this.#until("the cluster recovers after the faults", this.#world.nowMs, "the end of a stream", () => {
      const last = reads.at(-1);
      return last?.reader === FINAL && last.entries.length === 0;
    });
    reader.stop();
  }

  /** Reads every key that occurs in the history. Returns whether all reads succeeded. */
  #askAll(host: SimHost, history: string): boolean {
    const keys = new Set(this.#recorder.of(history).flatMap((operation) => operation.keys));
    return [...keys].every((key) => this.#ask(host, "get", history, key));
  }

  /** Sends one request and waits for the reply. Returns whether the request succeeded. */
  #ask(host: SimHost, kind: Operation["kind"], history: string, key: string = history): boolean {
    const world = this.#world;
    // The node is still starting and would never reply.
    if (host.node === undefined) return false;
    const operation = this.#recorder.begin(FINAL, history, { kind, keys: [key] });
    host.process?.run(() => {
      call(host, operation, false, (reply) => {
        // A workload may still be lifting its `max-data-size`.
        this.#recorder.end(operation, interpretReply(operation, reply, ["faults", "ceiling"]));
      });
    });
    world.runFor(LIVENESS_MS, () => operation.outcome !== "open");
    return operation.outcome === "done";
  }

  #until(invariant: string, since: number | (() => number), what: string, reached: () => boolean): void {
    while (!reached()) {
      this.#world.runFor(POLL_MS);
      if (this.#world.nowMs - (typeof since === "number" ? since : since()) > LIVENESS_MS) {
        throw new Violation(invariant, `${what}: not within ${LIVENESS_MS} ms. ${this.#situation()}`);
      }
    }
  }

  #situation(): string {
    return this.#hosts
      .map(({ name, node }) => {
        const groups = node?.status().groups ?? [];
        const lines = groups.map(
          ({ group, role, term, applied, commit, lastIndex, stopped }) =>
            `${group}: role ${role} term ${term} applied ${applied} commit ${commit} last ${lastIndex} ${stopped ?? ""}`,
        );
        return `${name} [${lines.join("; ")}]`;
      })
      .join(" ");
  }

  awaitUnlocked(): void {
    this.#until("no shard keeps locks", this.#world.nowMs, "the end of the last batch", () =>
      this.#intactHosts().every(({ node }) =>
        [...(node?.replicas() ?? [])].every((one) => !one.stateMachine.lockingBatch),
      ),
    );
  }

  awaitEqualReplicas(): void {
    this.#until("replicas catch up", this.#world.nowMs, "equal applied indexes", () => {
      const applied = new Map<GroupId, number>();
      return this.#intactHosts().every(({ node }) =>
        (node?.status().groups ?? []).every((group) => {
          const other = applied.get(group.group) ?? group.applied;
          applied.set(group.group, other);
          return group.stopped === undefined && group.applied === other && group.commit === other;
        }),
      );
    });
  }

  /** Has all rows compared, as `sherd cluster verify` does. Background checks end, so that the replicas come to rest. */
  verify(): void {
    // A replica that is still catching up would be left out.
    this.awaitEqualReplicas();
    const nodes = () => this.#intactHosts().flatMap(({ node }) => node ?? []);
    this.#until("a check can be requested", this.#world.nowMs, "the change of the map", () => {
      if (nodes().every(({ map }) => comparisonOf(map).request > 0)) return true;
      const { node, process } = this.#intactHosts()[0] as SimHost;
      let isAnswered = false;
      const answered = (): void => {
        isAnswered = true;
      };
      process?.run(() =>
        node?.changeSettings({ replicaCheckInterval: 0 }, ({ type }) =>
          type === "error" || comparisonOf(node.map).request > 0
            ? answered()
            : node.changeComparison(requestCheck(0), answered),
        ),
      );
      if (node !== undefined) this.#world.runFor(LIVENESS_MS, () => isAnswered);
      return false;
    });
    // With the smallest reads and the slowest engine, a check takes long, so the timeout applies to its progress.
    let [rows, progressMs] = [0, this.#world.nowMs];
    this.#until(
      "a requested check ends",
      () => progressMs,
      "the comparison of the replicas",
      () => {
        const checks = nodes().flatMap((node) =>
          [...node.replicas()].flatMap(({ stateMachine }) => stateMachine.comparison?.progress ?? []),
        );
        // A range with corrupt rows is read three times, and its rows count only after the last. Its verdict comes between.
        const verdicts = nodes().flatMap(({ map }) => comparisonOf(map).mismatches).length;
        const total = checks.reduce((sum, check) => sum + check.rows, verdicts);
        if (total !== rows) [rows, progressMs] = [total, this.#world.nowMs];
        return checks.every(({ endedRequest }) => endedRequest > 0);
      },
    );
    // The check reads every row, so it may have found corrupt ones.
    this.awaitRebuilt();
  }

  compareReplicas(): void {
    compareReplicas(this.#intactHosts(), (what, isRead) =>
      this.#until("replicas can be read", this.#world.nowMs, what, isRead),
    );
  }
}
