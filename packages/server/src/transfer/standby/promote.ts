/*
 * Ends a standby, and opens it for writes. Each step can be repeated, and the checkpoint's phase says where to resume:
 *
 * 1. `following`: all checks run. Only then the source is fenced, and the target is drained.
 * 2. `promoting`: the follower is fenced, and the target is checked once more. A repetition returns to step 1, because
 *    the source may have been opened again meanwhile.
 * 3. `releasing`: expiry resumes, so the target can never follow again. It gets the settings and the users, and is
 *    opened. The checkpoint is deleted last.
 */
import { SherdError } from "../../core/base/index.ts";
import type { RespAddress } from "../../remote/address.ts";
import { describeUsers, type RetryOptions, Store, storeUsers } from "../data/index.ts";
import type { Monitor } from "../driver/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { resumeExpiry } from "../replay/index.ts";
import { completeToMs, doubtOf, type StandbyCheckpoint, whyIncomplete } from "./checkpoint.ts";
import type { MirrorPosition } from "./mirror-types.ts";
import { archiveEnd, Drain, mustBeNewestTimeline, promotableCheckpoint } from "./promote-drain.ts";
import { advising, callOrThrow, notPromoted } from "./promote-errors.ts";
import { checkedExtras, mustAllowOpening, type PromotedExtras, type Wanted } from "./promote-extras.ts";
import { PromotionSource } from "./promote-source.ts";
import { divergedError, START_OVER, StandbyTarget, withStandbyStore } from "./target.ts";
import { describeLostProtection } from "./target-checks.ts";

/** The source is fenced only while the target is at most this far behind, because clients wait for that backlog. */
const FENCE_LAG_MS_MAX = 10_000;
const WITHOUT_ARCHIVE = "To promote the target with only the data that it has, pass --without-archive.";

export interface PromotionJob {
  /** The source is undefined if it is lost. Only then may the archive be undefined too. */
  readonly source: RespAddress | undefined;
  readonly objects: ObjectStore | undefined;
  readonly target: RespAddress;
  readonly wanted: Wanted;
  readonly retry: RetryOptions;
  readonly monitor: Pick<Monitor, "notify" | "warn">;
  readonly signal: AbortSignal;
}

export interface Promoted {
  /** The target has all writes that the source had acknowledged at this time. */
  readonly timeMs: number;
  readonly users: number;
  readonly doubt: string | undefined;
}

export const promoteStandby = (job: PromotionJob): Promise<Promoted> =>
  withStandbyStore(job.target, job.retry, (target) => new Promotion(job, target).run());

class Promotion {
  readonly #job: PromotionJob;
  readonly #store: Store;
  #extras: PromotedExtras = { users: [], keptUsers: [], settings: [] };
  #drain: Drain | undefined;
  /** Tells the operator in which state a failure leaves both sides. */
  #state = "This run has not changed which side accepts writes.";

  constructor(job: PromotionJob, target: Store) {
    this.#job = job;
    this.#store = target;
  }

  async run(): Promise<Promoted> {
    const { source, objects, retry, signal } = this.#job;
    try {
      this.#closeOnAbort(this.#store);
      const found = await this.#check();
      if (objects === undefined) return await this.#release(await this.#claimAsItIs(found));
      if (source === undefined) return await this.#release(await this.#claimAfterLoss(found, objects));
      const target = await Store.using(source, retry, (store) => {
        this.#closeOnAbort(store);
        return this.#claimAfterFence(found, objects, new PromotionSource(store));
      });
      return await this.#release(target);
    } catch (cause) {
      if (signal.aborted)
        throw new SherdError("SHERD_INTERRUPTED", "The promotion was stopped.", { cause, advice: this.#state });
      throw advising(cause, this.#state);
    } finally {
      await this.#drain?.close();
    }
  }

  #closeOnAbort(store: Store): void {
    this.#job.signal.throwIfAborted();
    this.#job.signal.addEventListener("abort", () => store.destroy());
  }

  async #check(): Promise<StandbyCheckpoint> {
    const [store, found] = [this.#store, await promotableCheckpoint(this.#store)];
    await mustAllowOpening(store, this.#job.wanted, found.held !== "suspended");
    if (found.phase === "releasing" || store.topology.kind !== "sherd") return found;
    const lost = await describeLostProtection(store, found);
    if (lost !== undefined) throw divergedError(store, lost);
    return found;
  }

  async #claimAfterFence(
    found: StandbyCheckpoint,
    objects: ObjectStore,
    source: PromotionSource,
  ): Promise<StandbyTarget> {
    const { wanted, monitor } = this.#job;
    const checkSource = async ({ position }: StandbyCheckpoint): Promise<void> => {
      this.#extras = await checkedExtras(this.#store, await source.verifiedMap(position.cluster, wanted.users), wanted);
    };
    await checkSource(found);
    const wasReadOnly = await source.isReadOnly();
    if (found.phase === "releasing") {
      if (found.drained === true && wasReadOnly) return StandbyTarget.takeOver(this.#store);
      const detail = `An earlier promotion has ended the standby, and ${source.name} may have accepted writes since.`;
      throw notPromoted(detail, `--without-source gives up those writes. To keep them, ${START_OVER}`);
    }
    const fenced = `${source.name} may be read-only. Repeat the command, or give up by sending it CONFIG SET read-only no.`;
    if (wasReadOnly) this.#state = fenced;
    await archiveEnd(objects, found.position);
    const drain = await this.#startDrain(found, objects);
    const current = await this.#catchUp(drain, source);
    const doubt = doubtOf(current.position);
    if (doubt !== undefined)
      throw notPromoted(`${this.#store.name} may have wrong values, because ${doubt}.`, START_OVER);
    await checkSource(current);

    this.#state = fenced;
    const isDrained = await source.fence();
    monitor.notify(`${source.name} is read-only; waiting for its last write\n`);
    await drain.until(({ position, pending }) => pending !== true && isDrained(position));
    if (!(await source.isReadOnly()))
      throw notPromoted(`Someone has opened ${source.name} for writes again.`, "The target is still a standby.");
    return this.#claim(isDrained);
  }

  /** A time from after the command's start shows that the archiver and the follower both work. */
  async #catchUp(drain: Drain, source: PromotionSource): Promise<StandbyCheckpoint> {
    this.#job.monitor.notify(`waiting for ${this.#store.name} to catch up with ${source.name}\n`);
    for (let [goalMs, previousLagMs] = [await source.timeMs(), Number.POSITIVE_INFINITY]; ; ) {
      const found = await drain.until(({ position }) => position.timeMs >= goalMs);
      goalMs = await source.timeMs();
      const lagMs = goalMs - found.position.timeMs;
      if (lagMs <= FENCE_LAG_MS_MAX) return found;
      if (lagMs >= previousLagMs)
        throw notPromoted(
          `${this.#store.name} is ${Math.round(lagMs / 1_000)} s behind, and does not catch up.`,
          "Reduce the writes to the source, or stop them with CONFIG SET read-only yes.",
        );
      previousLagMs = lagMs;
    }
  }

  async #claimAfterLoss(found: StandbyCheckpoint, objects: ObjectStore): Promise<StandbyTarget> {
    const { wanted, monitor } = this.#job;
    const advise = (cause: unknown): never => {
      throw advising(cause, WITHOUT_ARCHIVE);
    };
    const { last, map } = await archiveEnd(objects, found.position).catch(advise);
    this.#extras = await checkedExtras(this.#store, map, wanted);
    if (wanted.users && this.#extras.users.length === 0)
      throw notPromoted(
        "The archive has no users: the source had none, or the archiver ran without --users.",
        "Leave out --users.",
      );
    if (found.phase !== "releasing") {
      await mustBeNewestTimeline(objects, found.position).catch(advise);
      monitor.notify(`waiting for ${this.#store.name} to reach the end of the archive\n`);
      await (await this.#startDrain(found, objects)).untilEndOf(last).catch(advise);
    }
    return this.#claim();
  }

  #claimAsItIs(found: StandbyCheckpoint): Promise<StandbyTarget> {
    const reason = whyIncomplete(found);
    if (reason === undefined) return this.#claim();
    throw notPromoted(
      `${this.#store.name} is incomplete. ${reason}`,
      "Only a follower with the archive can complete it.",
    );
  }

  async #startDrain({ phase }: StandbyCheckpoint, objects: ObjectStore): Promise<Drain> {
    const { target, retry, signal, monitor } = this.#job;
    if (phase === "promoting") {
      const claimed = await StandbyTarget.takeOver(this.#store);
      if (claimed.checkpoint.phase === "promoting") await claimed.update({ phase: "following" });
    }
    const notify = (line: string): void => monitor.notify(`${line}\n`);
    this.#drain = new Drain(this.#store, {
      objects,
      address: async () => target,
      timeoutMs: retry.timeoutMs,
      signal,
      notify,
    });
    return this.#drain;
  }

  async #claim(isDrained?: (position: MirrorPosition) => boolean): Promise<StandbyTarget> {
    const { name } = this.#store;
    const target = await StandbyTarget.takeOver(this.#store, ({ position }) => {
      if (isDrained?.(position) === false)
        throw notPromoted(`${name} has lost its last changes.`, "Check whether it has restarted.");
    });
    if (target.checkpoint.phase === "releasing") return target;
    await target.mustBeIntact();
    await target.update({ phase: "releasing", drained: isDrained !== undefined });
    return target;
  }

  async #release(target: StandbyTarget): Promise<Promoted> {
    const [store, { monitor }, { users, keptUsers, settings }] = [this.#store, this.#job, this.#extras];
    const { position, held } = target.checkpoint;
    const [timeMs, doubt] = [completeToMs(position), doubtOf(position)];
    this.#state = `${store.name} no longer follows. Repeat the command to finish its promotion.`;
    if (held !== "suspended") monitor.notify(`correcting the TTLs of ${store.name}\n`);
    await resumeExpiry(store, { only: undefined }, [held]);
    if (settings.length > 0) await callOrThrow(store, "CONFIG", "SET", ...settings.flat());
    for (const [name, value] of settings) monitor.notify(`set ${name} ${value || '""'}\n`);
    if (users.length > 0)
      monitor.notify(`storing the users; from now on, they need the source's passwords at ${store.name}\n`);
    await storeUsers(store, users);
    if (this.#job.wanted.users) monitor.notify(describeUsers(users.length) || "The source has no users.\n");
    if (store.topology.kind === "sherd") await callOrThrow(store, "CONFIG", "SET", "read-only", "no");
    await target.remove();
    if (keptUsers.length > 0)
      monitor.warn(
        `warning: ${store.name} keeps users that the source lacks: ${keptUsers.join(", ")}. Remove revoked ones with ACL DELUSER.\n`,
      );
    if (doubt !== undefined) monitor.warn(`warning: ${store.name} may have wrong values, because ${doubt}.\n`);
    return { timeMs, users: users.length, doubt };
  }
}
