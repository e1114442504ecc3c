import type { GroupId, Slot } from "sherd/core/base";
import type { Cluster } from "../cluster.ts";
import { describeCause } from "../evidence/index.ts";
import type { SimHost } from "../node/index.ts";
import { type Random, Violation } from "../world/index.ts";
import type { Gap } from "./pauses.ts";
import { Probe } from "./probe.ts";
import { excusesOf, SECONDS, SERVES, SUSPECT_MS, WAIT_MS_MAX, type Wait } from "./verdict.ts";

const CAUSES_SHOWN = 40;

/** A write that is repeated through one host until the shard serves it. */
interface Write {
  readonly sinceMs: number;
  readonly slot: Slot;
  readonly groups: Set<GroupId>;
}

/** Probes one shard through each host in turn, and judges the waits. */
export class ShardWatch {
  /** The periods between two served writes, whichever hosts they went through. The last one may still last. */
  readonly gaps: Gap[] = [];
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #group: GroupId;
  readonly #probes: Map<SimHost, Probe> = new Map();
  readonly #writes: Map<Probe, Write> = new Map();
  #turn = 0;

  constructor(cluster: Cluster, random: Random, group: GroupId) {
    this.#cluster = cluster;
    this.#random = random;
    this.#group = group;
  }

  /** When the oldest write that still waits began. */
  get waitingSinceMs(): number {
    return Math.min(...Array.from(this.#writes.values(), ({ sinceMs }) => sinceMs));
  }

  /** Begins a write through the next host that has none. `slot` is undefined if the shard has no slots. */
  begin(hosts: readonly SimHost[], slot: Slot | undefined): void {
    if (slot === undefined) return this.#endGap();
    for (const _ of hosts) {
      this.#turn += 1;
      const probe = this.#probeOf(hosts[this.#turn % hosts.length] as SimHost);
      if (this.#writes.has(probe)) continue;
      this.#writes.set(probe, { sinceMs: this.#cluster.world.nowMs, slot, groups: new Set() });
      return;
    }
  }

  /** Sends the writes that are not in flight, and judges the overdue ones. Only `hosts` must serve. */
  advance(hosts: readonly SimHost[]): void {
    const { world, handovers } = this.#cluster;
    for (const [probe, write] of this.#writes) {
      if (!hosts.includes(probe.host)) {
        probe.hangUp();
        this.#writes.delete(probe);
        continue;
      }
      write.groups.add(handovers.ownerOf(write.slot));
      if (world.nowMs - write.sinceMs >= WAIT_MS_MAX) this.#judge(probe, write);
      if (probe.sentMs === undefined) probe.send(write.slot);
    }
  }

  /** Whether a write has waited for `SUSPECT_MS` without an excuse. */
  get isSuspect(): boolean {
    const sinceMs = this.#cluster.world.nowMs - SUSPECT_MS;
    return [...this.#writes].some(
      ([{ host, sentMs }, write]) =>
        write.sinceMs <= sinceMs &&
        !this.#isExcused(host, write.groups, SUSPECT_MS, { sinceMs: write.sinceMs, sentMs }),
    );
  }

  /** Counts whether a wait until now would have been suspect or a violation, for a client of any of the hosts. */
  countSecond(hosts: readonly SimHost[]): void {
    const { coverage } = this.#cluster.world;
    const isJudged = (ms: number): boolean => hosts.some((host) => !this.#isExcused(host, [this.#group], ms));
    coverage.count(SECONDS.probed);
    if (isJudged(SUSPECT_MS)) coverage.count(SECONDS.guarded);
    if (isJudged(WAIT_MS_MAX)) coverage.count(SECONDS.judged);
  }

  #isExcused(
    { name }: SimHost,
    groups: Iterable<GroupId>,
    lastMs: number,
    times?: Pick<Wait, "sinceMs" | "sentMs">,
  ): boolean {
    const { evidence, world } = this.#cluster;
    const period = { fromMs: world.nowMs - lastMs, untilMs: world.nowMs };
    return [...groups].some((group) => excusesOf(evidence, { ...period, host: name, group, ...times }).length > 0);
  }

  stop(): void {
    for (const probe of this.#probes.values()) probe.hangUp();
    this.#endGap();
  }

  #judge({ host, lastError, sentMs }: Probe, { sinceMs, groups }: Write): void {
    const { evidence, world } = this.#cluster;
    const { nowMs } = world;
    if (this.#isExcused(host, groups, WAIT_MS_MAX, { sinceMs, sentMs })) return;
    const causes = evidence
      .seenDuring({ fromMs: sinceMs, untilMs: nowMs })
      .toSorted((one, other) => Math.min(one.untilMs, nowMs) - Math.min(other.untilMs, nowMs))
      .slice(-CAUSES_SHOWN);
    const lines = [
      `A write to group ${[...groups].join(" or ")} through ${host.name} has waited since ${Math.round(sinceMs)} ms.`,
      ...(sentMs === undefined ? [] : [`It was last sent at ${Math.round(sentMs)} ms.`]),
      ...(lastError === undefined ? [] : [`Its last error was: ${lastError}`]),
      "None of these causes excuses the last 5 s. A symptom counts only for a time after an injected cause:",
      ...causes.map((cause) => `  ${describeCause(cause)}`),
    ];
    throw new Violation(SERVES, lines.join("\n"));
  }

  #probeOf(host: SimHost): Probe {
    const known = this.#probes.get(host);
    if (known !== undefined) return known;
    const { world } = this.#cluster;
    const probe: Probe = new Probe(world, this.#random, host, () => {
      this.#writes.delete(probe);
      this.#endGap();
      this.gaps.push({ group: this.#group, fromMs: world.nowMs, untilMs: Number.POSITIVE_INFINITY });
    });
    this.#probes.set(host, probe);
    return probe;
  }

  #endGap(): void {
    const last = this.gaps.at(-1);
    if (last !== undefined) last.untilMs = Math.min(last.untilMs, this.#cluster.world.nowMs);
  }
}
