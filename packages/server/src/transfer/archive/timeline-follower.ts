import { type BaseManifest, Rounds, type SegmentHeader, TIME_WITHDRAWN } from "../../core/archive/index.ts";
import { index, type SherdError } from "../../core/base/index.ts";
import { allShardsOf, type ClusterMap, comparisonOf } from "../../core/replication/cluster/index.ts";
import { describeSize } from "../../terminal/output.ts";
import { runWorkers } from "../data/workers.ts";
import { BaseCopy, bytesOfBase, isBaseDue } from "./base-copy.ts";
import { markDoubts } from "./doubtful-spans.ts";
import { essential, optional } from "./failures.ts";
import { asDamage } from "./frames.ts";
import { LagReporter } from "./lag-reporter.ts";
import { NewestBase } from "./newest-base.ts";
import { applyRetention, type RetentionInput, readBase } from "./retention.ts";
import { SegmentWriter } from "./segment-writer.ts";
import { STANDBY_INTERVALS } from "./standby.ts";
import { type TaskOptions, Tasks } from "./tasks.ts";
import type { Timeline } from "./timeline.ts";
import type { ArchivedCluster } from "./types.ts";

/** A segment exceeds its size by at most the reads in flight. */
const READS_MAX = 8;
const READ_BYTES: number = 2 * 1024 * 1024;
/** The time from one run of a job to the next, in intervals. */
const PERIODS = {
  /** In every third interval, the head extends the time of an idle cluster. */
  head: 2.5,
  /** While segments carry the time, the head only shows that they have existed. */
  busyHead: 9.5,
  /** A write that fails can delay the segments for many seconds. */
  failedHead: 300,
  newest: 60,
  presence: 60,
  /** A store that keeps losing objects must not cause one base after the other. */
  repair: 60,
  /** Doubts are marked when they arise, so this applies only after a refusal. */
  mark: 60,
  retention: 600,
} as const;

type Job = keyof typeof PERIODS;

export interface FollowerOptions extends TaskOptions {
  readonly notify: (line: string) => void;
  /** How far back times stay restorable. */
  readonly keepMs: number;
  /** Whether the archive includes the ACL users. */
  readonly users: boolean;
  /** Whether to begin with a new base, although none is due. It ends the effect of a damaged object. */
  readonly newBase?: boolean;
}

/** Writes one timeline: its segments, its bases and its head. It also renews the lease and applies retention. */
export class TimelineFollower {
  readonly #timeline: Timeline;
  readonly #cluster: ArchivedCluster;
  readonly #options: FollowerOptions;
  readonly #tasks: Tasks;
  readonly #rounds: Rounds;
  readonly #writer: SegmentWriter;
  readonly #lag: LagReporter;
  readonly #doneAtMs: Map<Job, number> = new Map();
  readonly #damagedBases: Set<string> = new Set();
  readonly #running: Set<Job> = new Set();
  #newestBase: NewestBase | undefined;
  /** The facts from which the doubtful bases were last marked. */
  #markedFor = "";
  #copy: BaseCopy | undefined;
  #needsBase: boolean;
  /** When the last round began to be stored. */
  #storedAtMs: number | undefined;

  /** `last` is undefined for a new timeline. */
  constructor(timeline: Timeline, last: SegmentHeader | undefined, cluster: ArchivedCluster, options: FollowerOptions) {
    this.#timeline = timeline;
    this.#cluster = cluster;
    this.#options = options;
    this.#needsBase = options.newBase === true;
    this.#tasks = new Tasks(options);
    this.#lag = new LagReporter(options.notify);
    this.#rounds = new Rounds(last?.state);
    this.#writer = new SegmentWriter(timeline, last, this.#tasks, cluster.seed);
  }

  /**
   * Returns why the timeline cannot continue, or undefined once all that was committed before `stop` is stored. Throws
   * `Superseded` if another archiver writes instead.
   */
  async run(stop: AbortSignal): Promise<string | undefined> {
    const tasks = this.#tasks;
    try {
      await this.#writer.writeCopies();
      // The lease has no time yet, because the archive may be that of another cluster.
      await tasks.retry(essential("reach the cluster"), () => this.#renewLease(undefined));
      this.#newestBase = await tasks.retry(essential("read the archive"), () => NewestBase.of(this.#timeline));
      tasks.start(async () => {
        const renew = () => this.#renewLease(this.#reportedTimeMs());
        for (;;) {
          await tasks.pause();
          this.#lag.check(this.#writer.last?.state.restorableToMs ?? 0);
          await tasks.once(optional("renew the lease"), renew);
        }
      });
      for (let stopAtMs: number | undefined; ; ) {
        const [startedMs, isStopping] = [performance.now(), stop.aborted];
        const map = await tasks.retry(essential("read the cluster's logs"), () => this.#readLogs(isStopping));
        if (map !== undefined) {
          await this.#store(map, isStopping);
          if (!isStopping) this.#maintain(map);
          // The last entry of a shard whose clock is ahead becomes restorable only in a later round.
          if (isStopping) stopAtMs ??= Math.max(...this.#rounds.state.positions.map(({ timeMs }) => timeMs));
          if (stopAtMs !== undefined && this.#rounds.restorableToMs >= stopAtMs) return undefined;
        }
        if (this.#rounds.broken !== undefined) {
          // The nodes also drop the entries that another archiver has stored meanwhile.
          if (this.#writer.last !== undefined) await this.#writer.mustBeNewest();
          return this.#rounds.broken;
        }
        await tasks.pause(startedMs);
      }
    } finally {
      await tasks.stop();
    }
  }

  /** The second round makes the time of the first one restorable. Returns the latest map if both have ended. */
  async #readLogs(isStopping: boolean): Promise<ClusterMap | undefined> {
    const map = await this.#round(await this.#cluster.map(), isStopping);
    return map && this.#round(map, isStopping);
  }

  /** Returns the map for the next round if this one has ended. */
  async #round(map: ClusterMap, isStopping: boolean): Promise<ClusterMap | undefined> {
    const rounds = this.#rounds;
    const copied = this.#copy?.state === "copied" ? this.#copy : undefined;
    // A stop and a new base both take their time from the ends of the logs.
    const mustComplete = isStopping || (copied !== undefined && copied.fromMs === undefined);
    const deferAtMs = performance.now() + this.#options.intervalMs;
    if (!rounds.begin(map)) return undefined;
    while (rounds.pending().length > 0) {
      this.#tasks.signal.throwIfAborted();
      if (this.#writer.isFull) await this.#writer.write(rounds.state);
      await runWorkers(rounds.pending(), READS_MAX, async ({ group, from }) => {
        if (this.#writer.isFull) return;
        const read = await this.#cluster.readLog(group, from, READ_BYTES);
        if (typeof read === "object") this.#lag.onClusterTime(read.confirmedMs);
        const run = rounds.accept(group, read);
        if (run !== undefined) this.#writer.add(run);
      });
      if (!mustComplete && performance.now() >= deferAtMs) rounds.defer();
    }
    const next = await this.#cluster.map();
    if (!rounds.end(next)) return undefined;
    this.#newestBase?.review(next);
    const { completedMap } = rounds;
    if (completedMap !== undefined)
      this.#writer.setMap(
        this.#options.users ? completedMap : { ...completedMap, users: undefined },
        rounds.state.roundMs,
      );
    if (copied !== undefined) copied.fromMs ??= rounds.baseUsableFromMs();
    return next;
  }

  async #store(map: ClusterMap, isStopping: boolean): Promise<void> {
    const writer = this.#writer;
    const { state } = this.#rounds;
    const completed = this.#copy?.completedBy(state.restorableToMs);
    await this.#checkAfterStall();
    // Even for an idle cluster, the first round gets a segment. That fences an archiver that was only paused.
    const isBusy = completed !== undefined || writer.lastCreated === 0 || writer.hasChanges(state);
    if (isBusy) {
      const { base } = await writer.write(state, completed);
      if (base !== undefined) this.#onBase(base, map);
    }
    this.#markDoubts(map);
    if (!isStopping && this.#isDue("newest")) await writer.mustBeNewest();
    if (isStopping || this.#isDue(isBusy ? "busyHead" : "head")) {
      const hasHead = this.#isDue("failedHead") && (await writer.writeHead(state.restorableToMs, isStopping));
      if (hasHead) this.#doneAtMs.delete("failedHead");
      // A segment without entries extends the time just as well.
      else if (!isBusy) await writer.write(state);
    }
    this.#options.failures.hasWorked = true;
  }

  /** Another archiver may have taken over meanwhile. Unlike a segment, this one's next head would replace the other's. */
  async #checkAfterStall(): Promise<void> {
    const [beforeMs, nowMs] = [this.#storedAtMs, performance.now()];
    this.#storedAtMs = nowMs;
    if (beforeMs !== undefined && nowMs - beforeMs > (STANDBY_INTERVALS / 2) * this.#options.intervalMs)
      await this.#writer.mustBeNewest();
  }

  /** Starts the background jobs that are due. */
  #maintain(map: ClusterMap): void {
    const [last, base] = [this.#writer.last as SegmentHeader, this.#newestBase];
    if (this.#copy?.state === "abandoned") this.#copy = undefined;
    if (this.#copy === undefined && this.#wantsBase(last, map)) this.#startBase(last);
    if (base !== undefined && base.presence !== "lost" && this.#isDue("presence"))
      this.#startJob("presence", () => this.#checkPresence(base, last));
    if (this.#isDue("retention")) this.#startJob("retention", () => this.#remove(last));
  }

  #wantsBase(last: SegmentHeader, map: ClusterMap): boolean {
    const base = this.#newestBase;
    if (base === undefined || this.#needsBase || base.hasCurableDoubt === true) return true;
    return base.presence === "lost" ? this.#isDue("repair") : isBaseDue(base.manifest, last, map, this.#options.keepMs);
  }

  async #checkPresence(base: NewestBase, last: SegmentHeader): Promise<void> {
    const find = async () => (base === this.#newestBase ? base.findLoss(last.number, this.#tasks.signal) : undefined);
    const loss = await this.#tasks.retry(optional("check that the archive is complete"), find, PERIODS.presence);
    if (loss !== undefined) this.#onLoss(base.manifest, loss);
  }

  /** A base that has been replaced meanwhile no longer matters, and retention may have removed it. */
  #onLoss({ id }: BaseManifest, { detail }: SherdError): void {
    if (this.#newestBase?.manifest.id !== id) return;
    this.#newestBase.presence = "lost";
    this.#options.notify(
      `the archive needs a new base, because ${detail} Look for a lifecycle rule or another program that changes ` +
        "the destination. `sherd backup --verify` shows which times are lost.",
    );
  }

  #markDoubts(map: ClusterMap): void {
    const members = allShardsOf(map).map(({ replicas }) => replicas);
    const facts = JSON.stringify([this.#newestBase?.manifest.id, comparisonOf(map).mismatches, members]);
    if (facts === this.#markedFor || this.#running.has("mark")) return;
    this.#markedFor = facts;
    const mark = () => markDoubts(this.#timeline.objects, map, this.#options.notify);
    this.#startJob("mark", () => this.#tasks.retry(optional("mark doubtful bases"), mark, PERIODS.mark));
  }

  #startBase(last: SegmentHeader): void {
    const copy = new BaseCopy(this.#timeline, last);
    this.#copy = copy;
    this.#options.notify("copying a base");
    this.#tasks.start(() => copy.run(this.#cluster, this.#rounds, this.#tasks, this.#newestBase === undefined));
  }

  #onBase(base: BaseManifest, map: ClusterMap): void {
    this.#newestBase = new NewestBase(this.#timeline, base);
    this.#newestBase.review(map);
    this.#needsBase = false;
    this.#copy = undefined;
    this.#doneAtMs.delete("presence");
    this.#doneAtMs.delete("retention");
    const size = describeSize(bytesOfBase(base));
    this.#options.notify(`completed a base of ${size}, restorable from ${new Date(base.fromMs).toISOString()}`);
  }

  async #remove(last: SegmentHeader): Promise<void> {
    // One clock that is far ahead, this host's or the cluster's, must not empty the window.
    const keepFromMs = Math.min(Date.now(), last.state.restorableToMs) - this.#options.keepMs;
    const input: RetentionInput = {
      keepFromMs,
      cluster: last.state,
      lastCreated: this.#writer.lastCreated,
      copying: this.#copy?.id,
      isIntact: (timeline, base) => this.#isIntact(timeline, base),
    };
    await this.#tasks.once(optional("remove old objects"), () => applyRetention(this.#timeline, input));
  }

  /** A damaged base is read and reported once. If it is the newest one, a new one is copied. */
  async #isIntact(timeline: Timeline, base: BaseManifest): Promise<boolean> {
    if (this.#damagedBases.has(base.id)) return false;
    const damage = await readBase(timeline, base, this.#tasks.signal).then(() => undefined, asDamage);
    if (damage === undefined) return true;
    this.#damagedBases.add(base.id);
    this.#onLoss(base, damage);
    this.#options.notify(`keeping an older base, because ${damage.detail} Run \`sherd backup --verify\`.`);
    return false;
  }

  #renewLease(timeMs: number | undefined): Promise<void> {
    const positions = this.#writer.last?.state.positions;
    return this.#cluster.renewLease(new Map(positions?.map((one) => [one.group, index(one.index + 1)])), timeMs);
  }

  /** Without a base, the nodes keep the time of the previous timeline, if there is one. */
  #reportedTimeMs(): number | undefined {
    const base = this.#newestBase;
    if (base === undefined) return this.#timeline.number === 1 ? TIME_WITHDRAWN : undefined;
    if (base.presence === "lost") return TIME_WITHDRAWN;
    const isSound = base.presence === "present" && base.hasCurableDoubt === false;
    return isSound ? this.#writer.last?.state.restorableToMs : undefined;
  }

  #startJob(job: Job, run: () => Promise<void>): void {
    this.#running.add(job);
    this.#tasks.start(() => run().finally(() => this.#running.delete(job)));
  }

  /** If the job is due, its next period begins. */
  #isDue(job: Job): boolean {
    if (this.#running.has(job)) return false;
    const [nowMs, doneAtMs] = [performance.now(), this.#doneAtMs.get(job)];
    if (doneAtMs !== undefined && nowMs - doneAtMs < PERIODS[job] * this.#options.intervalMs) return false;
    this.#doneAtMs.set(job, nowMs);
    return true;
  }
}
