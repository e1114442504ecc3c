import { assert, latin1Bytes, REQUEST_MS_MAX, type Slot, withDatabaseNumber } from "sherd/core/base";
import { EVICT_KEY, encodeEvictionCondition, InternalRequest } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import { type ClusterSettings, clusterSettingsOf, type MaxmemoryPolicy } from "sherd/core/replication/cluster";
import { ArchivedNodes, Archiver, inputOf, Restore } from "../archive/index.ts";
import type { Sabotaged, SimHost } from "../node/index.ts";
import type { Stage, Workload } from "../stage.ts";
import type { Program } from "../transactions/index.ts";
import { slotOf } from "../workload/index.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { Cache, TAGS } from "./cache.ts";
import { EvictionChecker, HIGH_CEILING } from "./checker.ts";
import { FILLER_REQUEST_BYTES, Filler } from "./filler.ts";

/** Faults are injected for this long per step, up to the maximum. */
const MS_PER_STEP = 10;
const FAULTS_MS_MAX = 15_000;
const MAP_DELAY_MS = 200;
const POLL_MS = 250;
const LIVENESS_MS = 60_000;
/** One request crosses the limit, and the next may begin at a node that the report has not reached yet. */
const UNREPORTED_REQUESTS = 2;
const CEILINGS = [6_000, 12_000, 24_000] as const;
const VOLATILE = ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"] as const;
const ALL_KEYS = ["allkeys-lru", "allkeys-lfu", "allkeys-random"] as const;
const WAYS_TO_STOP: readonly Partial<ClusterSettings>[] = [
  { maxDataSize: 0 },
  { maxDataSize: HIGH_CEILING },
  { maxmemoryPolicy: "noeviction" },
];

/** Makes a node learn of some maps late, as if its replica of the meta group were behind. */
function delayMaps({ id, components: { map } }: Node, { world, process }: Sabotaged): void {
  const update = map.update.bind(map);
  map.update = (newer) => {
    const isLate =
      (newer.version + [...newer.nodes.keys()].indexOf(id)) % 3 !== 0 && clusterSettingsOf(map.current).maxDataSize > 0;
    if (isLate) world.after(MAP_DELAY_MS, () => process.run(() => update(newer)));
    else update(newer);
  };
}

/**
 * Caches exceed `max-data-size` while an operator changes the settings and an archiver follows. Any key may vanish and any
 * write may be refused, so no other workload can run beside this one.
 */
export class EvictionWorkload implements Workload {
  readonly favouriteSlot: Slot = slotOf(TAGS[0]);
  readonly close: () => void;
  readonly #stage: Stage;
  readonly #world: World;
  readonly #random: Random;
  readonly #archiver: Archiver;
  readonly #caches: readonly Cache[];
  readonly #clients: readonly ProgramRunner[];
  readonly #policies: readonly MaxmemoryPolicy[];
  /** The requests to change the settings that have no reply yet. */
  readonly #changesInFlight = new Set<{ readonly sentMs: number }>();

  constructor(stage: Stage) {
    const { world, cluster, hosts } = stage;
    this.#stage = stage;
    this.#world = world;
    this.#random = world.random.stream("eviction");
    this.#policies = this.#random.chance(0.6) ? VOLATILE : ALL_KEYS;
    const checker = new EvictionChecker(world, cluster, this.#policies === VOLATILE);
    for (const host of hosts) {
      host.setClockRate(1);
      host.onNode.push((node, process) => {
        checker.observeProposing(node);
        if (world.seed % 3n === 1n) delayMaps(node, { world, process });
      });
    }
    const ttlShare = this.#random.pick([0.1, 0.5, 0.85, 0.85]);
    this.#caches = [0, 5, 14].map((database) => new Cache(world, checker, database, ttlShare));
    this.#clients = this.#caches.map((cache) => this.#runnerOf("client", cache, () => cache.next()));
    this.#archiver = new Archiver(world, new ArchivedNodes(world, hosts));
    this.close = checker.observeApplying();
  }

  get #intactHosts(): readonly SimHost[] {
    return this.#stage.intactHosts();
  }

  get #isStopped(): boolean {
    return this.#archiver.phase !== "faults";
  }

  get hasDoneEnough(): boolean {
    return this.#world.nowMs >= Math.min(this.#stage.steps * MS_PER_STEP, FAULTS_MS_MAX);
  }

  start(): void {
    const random = this.#random;
    this.#archiver.start();
    for (const client of this.#clients) this.#repeat(60, (again) => client.run(again));
    this.#repeat(500, (again) => {
      this.#change(random.chance(0.4) ? random.pick(WAYS_TO_STOP) : this.#drawSettings());
      again();
    });
    this.#repeat(100, (again) => {
      this.#proposeAnyKey();
      again();
    });
  }

  /** Lifts the ceiling until `finish`, because the checks of the cluster's recovery write too. */
  stop(): void {
    this.#archiver.phase = "recovery";
    const lift = (): void => {
      if (this.#archiver.phase !== "recovery") return;
      this.#hasSettings({ maxDataSize: 0, maxmemoryPolicy: "noeviction" });
      this.#world.after(POLL_MS, lift);
    };
    lift();
  }

  finish(): void {
    const { world, recovery, cluster } = this.#stage;
    awaitRunners(world, this.#clients);
    cluster.recorder.countUnrecorded(this.#caches.reduce((sum, { requests }) => sum + requests, 0));
    recovery.awaitUnlocked();
    this.#archiver.phase = "checks";
    this.#checkCeiling();
    const readers = this.#caches.map((cache) => this.#runnerOf("reader", cache, () => cache.readAll()));
    for (const reader of readers) reader.run(() => reader.disconnect());
    awaitRunners(world, readers);
  }

  #repeat(pauseMsMax: number, step: (again: () => void) => void): void {
    const world = this.#world;
    const again = (): void => world.after(this.#random.between(0, pauseMsMax), () => this.#isStopped || step(again));
    again();
  }

  #runnerOf(role: string, { database }: Cache | Filler, next: () => Program): ProgramRunner {
    const client = {
      name: `${role} ${database}`,
      setup: [
        ["sherd.option", "atomic-multi-key-commands", "yes"],
        ["select", String(database)],
      ],
      next,
    };
    return new ProgramRunner(this.#world, client, () => (this.#isStopped ? this.#intactHosts : this.#stage.hosts));
  }

  #drawSettings(): Pick<ClusterSettings, "maxDataSize" | "maxmemoryPolicy"> {
    return { maxDataSize: this.#random.pick(CEILINGS), maxmemoryPolicy: this.#random.pick(this.#policies) };
  }

  /** The checks look at the maps, so it does not matter what the reply says. */
  #change(settings: Partial<ClusterSettings>): void {
    const { node, process } = this.#random.pick(this.#intactHosts);
    if (node?.map.coordinator === undefined) return;
    const change = { sentMs: this.#world.nowMs };
    this.#changesInFlight.add(change);
    process?.run(() => node.changeSettings(settings, () => this.#changesInFlight.delete(change)));
  }

  /** A request in flight may overwrite later settings. That of a crashed node gets no reply, so this waits for its timeout. */
  #awaitChanges(): void {
    const world = this.#world;
    while ([...this.#changesInFlight].some(({ sentMs }) => world.nowMs <= sentMs + REQUEST_MS_MAX))
      world.runFor(POLL_MS);
  }

  /** Applying must be safe whatever a leader has chosen, and however long ago. */
  #proposeAnyKey(): void {
    const { database, keys } = this.#random.pick(this.#caches);
    const { name } = this.#random.pick(keys);
    const [slot, key] = [withDatabaseNumber(database, slotOf(name)), latin1Bytes(name)];
    for (const { node, process } of this.#stage.hosts) {
      for (const replica of node?.replicas() ?? []) {
        const row = replica.leads ? replica.keyspace.metadata(slot, key) : undefined;
        if (!row) continue;
        const args = [key, encodeEvictionCondition({ version: row.version, needsTtl: this.#policies === VOLATILE })];
        const request = new InternalRequest(EVICT_KEY, args, () => {}, slot);
        const propose = (): unknown => replica.leads && replica.requests.submitWrite(request, args);
        this.#world.after(this.#random.pick([0, 300]), () => process?.run(propose));
      }
    }
  }

  /** Afterwards, eviction is off. */
  #checkCeiling(): void {
    const settings = this.#drawSettings();
    const statuses = () => this.#intactHosts.map(({ node }) => node?.components.dataSize.status);
    const hasTtls = (): boolean =>
      this.#intactHosts.some(({ node }) =>
        [...(node?.replicas() ?? [])].some(({ stateMachine }) => stateMachine.keyspace.expiringKeys > 0),
      );
    const isFull = (): boolean =>
      this.#policies === VOLATILE && !hasTtls() && statuses().every((one) => one?.isFull === true);
    const fits = (): boolean =>
      statuses().every((one) => one?.isComplete === true && one.bytes <= settings.maxDataSize);
    this.#awaitChanges();
    this.#await("eviction reaches the ceiling", () => this.#hasSettings(settings) && (fits() || isFull()), statuses);
    this.#checkOvershoot(settings.maxDataSize);
    this.#awaitChanges();
    this.#await(
      "the cluster recovers after the faults",
      () => this.#hasSettings({ ...settings, maxDataSize: 0 }),
      statuses,
    );
    this.#world.runFor(1_000);
  }

  /** Writes until it gets OOM or has sent the whole ceiling again, and checks the bound of docs/inside/eviction.md. */
  #checkOvershoot(ceiling: number): void {
    const filler = new Filler(this.#world);
    const runner = this.#runnerOf("filler", filler, () => filler.next());
    const size = (): number =>
      Math.max(...this.#intactHosts.map(({ node }) => node?.components.dataSize.status.bytes ?? 0));
    const unreportedBytes =
      (this.#stage.hosts.filter(({ alive }) => alive).length * ceiling) / 256 +
      UNREPORTED_REQUESTS * FILLER_REQUEST_BYTES;
    const bytesMax = Math.max(1.1 * ceiling, size() + 0.05 * ceiling) + unreportedBytes;
    while (!filler.isRefused && filler.sentBytes < ceiling) {
      runner.run(() => undefined);
      awaitRunners(this.#world, [runner]);
      if (size() > bytesMax) throw new Violation("the ceiling holds", `${size()} bytes under a ceiling of ${ceiling}`);
    }
    runner.disconnect();
    if (filler.isRefused && (this.#policies === ALL_KEYS || size() <= ceiling))
      throw new Violation("a write fails only if eviction cannot make room", `OOM at ${size()} of ${ceiling} bytes`);
  }

  /** Asks for the settings unless all nodes have them. */
  #hasSettings(wanted: Pick<ClusterSettings, "maxDataSize" | "maxmemoryPolicy">): boolean {
    const hasAll = this.#intactHosts
      .map(({ node }) => node && clusterSettingsOf(node.map))
      .every((one) => one?.maxDataSize === wanted.maxDataSize && one.maxmemoryPolicy === wanted.maxmemoryPolicy);
    if (!hasAll) this.#change(wanted);
    return hasAll;
  }

  #await(invariant: string, isReached: () => boolean, situation: () => unknown): void {
    const world = this.#world;
    for (const endMs = world.nowMs + LIVENESS_MS; !isReached(); world.runFor(POLL_MS))
      if (world.nowMs > endMs) throw new Violation(invariant, JSON.stringify(situation()));
  }

  /** Replays each timeline from its first base. The last one must end with the keys that the clients have read. */
  check(): void {
    const [world, archiver] = [this.#world, this.#archiver];
    const restore = (): Restore => new Restore(this.#stage.cluster.scripts, this.#stage.profile.sizes, "the restore");
    const sinceMs = Math.max(...this.#intactHosts.map(({ node }) => node?.timeMs ?? 0));
    const toMs = (): number => archiver.restorableToMs ?? 0;
    const isArchived = (): boolean => toMs() > sinceMs && toMs() <= world.age.wallStartMs + world.nowMs;
    this.#await("the archive catches up after the faults", isArchived, toMs);
    for (const timeline of archiver.timelines) {
      const [first, last] = [timeline.bases[0], timeline.bases.at(-1)];
      if (first !== undefined && last !== undefined && first !== last)
        restore().rehearse(inputOf(timeline, first, last.lastSegment), last.rows);
    }
    const timeline = archiver.timelines.at(-1);
    const base = timeline?.bases.find(({ fromMs }) => fromMs <= toMs());
    assert(timeline !== undefined && base !== undefined, "a restorable time has a base");
    const restored = restore().stateAt(inputOf(timeline, base, timeline.segments.length - 1), { atMs: toMs() });
    for (const { database, keys } of this.#caches) {
      const wrong = keys.find(({ name, value }) => restored.get(database)?.has(name) !== (value !== null));
      if (wrong !== undefined)
        throw new Violation("a restore lacks exactly the evicted keys", `${wrong.name} in database ${database}`);
    }
  }
}
