/*
 * Ends a standby, and opens it for writes. Each step can be repeated, and the checkpoint's phase says where to resume:
 *
 * 1. `following`: all checks run. Only then the source is fenced, and the target is drained.
 * 2. `promoting`: the follower is fenced, and the target is checked once more. A repetition returns to step 1, because
 *    the source may have been opened again meanwhile.
 * 3. `releasing`: expiry resumes, so the target can never follow again. It gets the settings and the users, and is
 *    opened, and its checkpoint is deleted. Only the command's own user and the demotion of the source come later.
 */
import { SherdError } from "../../core/base/index.ts";
import { ownUserOf, Store } from "../data/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { RELOAD_STANDBY } from "../replay/index.ts";
import { completeToMs, doubtOf, type StandbyCheckpoint, whyIncomplete, whyInexact } from "./checkpoint.ts";
import { demote, mustAllowDemotion, siteOfTarget } from "./demotion.ts";
import type { MirrorPosition } from "./mirror-types.ts";
import { archiveEnd, Drain, mustBeNewestTimeline, promotableCheckpoint } from "./promote-drain.ts";
import { advising, callOrThrow, FORCE_PROMOTES, notPromoted } from "./promote-errors.ts";
import { checkedExtras, mustAllowOpening, type PromotedExtras, withArchivedUsers } from "./promote-extras.ts";
import type { Promoted, PromotionJob } from "./promote-job.ts";
import { endFollowing, storeExtras } from "./promote-release.ts";
import { isOpenAlready, repeatPromotion } from "./promote-repeat.ts";
import { PromotionSource } from "./promote-source.ts";
import { markPromoted } from "./promoted-mark.ts";
import { divergedError, StandbyTarget, withStandbyStore } from "./target.ts";
import { describeLostProtection } from "./target-checks.ts";

/** The source is fenced only while the target is at most this far behind, because clients wait for that backlog. */
const FENCE_LAG_MS_MAX = 10_000;
const WITHOUT_ARCHIVE = "To promote the target with only the data that it has, pass --without-archive.";

export const promoteStandby = (job: PromotionJob): Promise<Promoted> =>
  withStandbyStore(job.target, job.retry, (target) => new Promotion(job, target).run());

class Promotion {
  readonly #job: PromotionJob;
  readonly #store: Store;
  #extras: PromotedExtras = { users: [], otherUsers: [], keptUsers: [], settings: [], parameters: [] };
  #drain: Drain | undefined;
  /** Tells the operator in which state a failure leaves both sides. */
  #state = "This run has not changed which side accepts writes.";

  constructor(job: PromotionJob, target: Store) {
    this.#job = job;
    this.#store = target;
  }

  async run(): Promise<Promoted> {
    const { signal, isForced } = this.#job;
    try {
      this.#closeOnAbort(this.#store);
      if (await isOpenAlready(this.#store, this.#job)) {
        this.#state = `${this.#store.name} is promoted already.`;
        return { timeMs: undefined, users: await repeatPromotion(this.#store, this.#job), doubt: undefined };
      }
      // Any step may be the first to notice a divergence.
      return await this.#attempt().catch(async (error: unknown) => {
        const mayHaveDiverged = error instanceof SherdError && error.code === "SHERD_REPLAY_STOPPED";
        if (!isForced || !mayHaveDiverged || !(await StandbyTarget.acceptDivergence(this.#store))) throw error;
        await this.#drain?.close();
        return this.#attempt();
      });
    } catch (cause) {
      if (signal.aborted)
        throw new SherdError("SHERD_INTERRUPTED", "The promotion was stopped.", { cause, advice: this.#state });
      throw advising(cause, this.#state);
    } finally {
      await this.#drain?.close();
    }
  }

  async #attempt(): Promise<Promoted> {
    const { source, objects, retry, demotes } = this.#job;
    const found = await this.#check();
    if (objects === undefined) return this.#release(await this.#claimAsItIs(found));
    if (source === undefined) return this.#release(await this.#claimAfterLoss(found, objects));
    return Store.using(source, retry, async (store) => {
      this.#closeOnAbort(store);
      const old = new PromotionSource(store);
      // The command's own user may lose its rights on the target.
      const site = await siteOfTarget(this.#store);
      const promoted = await this.#release(await this.#claimAfterFence(found, objects, old));
      if (demotes) await demote(store, site);
      return promoted;
    });
  }

  #closeOnAbort(store: Store): void {
    this.#job.signal.throwIfAborted();
    this.#job.signal.addEventListener("abort", () => store.destroy());
  }

  async #check(): Promise<StandbyCheckpoint> {
    const [store, found] = [this.#store, await promotableCheckpoint(this.#store, this.#job.isForced)];
    await mustAllowOpening(store, this.#job.wanted, found.held !== "suspended");
    if (found.phase === "releasing" || found.accepted === true || store.topology.kind !== "sherd") return found;
    const lost = await describeLostProtection(store, found);
    if (lost !== undefined) throw divergedError(store, lost);
    return found;
  }

  async #claimAfterFence(
    found: StandbyCheckpoint,
    objects: ObjectStore,
    source: PromotionSource,
  ): Promise<StandbyTarget> {
    const { wanted, monitor, isForced, demotes } = this.#job;
    const checkSource = async ({ position }: StandbyCheckpoint): Promise<void> => {
      this.#extras = await checkedExtras(this.#store, await source.verifiedMap(position.cluster, wanted.users), wanted);
    };
    await checkSource(found);
    const wasReadOnly = await source.isReadOnly();
    if (found.phase === "releasing") {
      if (found.drained === true && wasReadOnly) return StandbyTarget.takeOver(this.#store, true);
      const detail = `An earlier promotion has ended the standby, and ${source.name} may have accepted writes since.`;
      throw notPromoted(detail, "--without-source gives up those writes.", RELOAD_STANDBY);
    }
    const fenced = `${source.name} may be read-only. Repeat the command. To give up, check that ${this.#store.name} still refuses writes, and only then send CONFIG SET read-only no to ${source.name}.`;
    if (wasReadOnly) this.#state = fenced;
    if (demotes) await mustAllowDemotion(source.store);
    await archiveEnd(objects, found.position);
    const drain = await this.#startDrain(found, objects);
    const current = await this.#catchUp(drain, source);
    const doubt = doubtOf(current.position);
    if (doubt !== undefined && !isForced)
      throw notPromoted(`${this.#store.name} may have wrong values, because ${doubt}.`, FORCE_PROMOTES, RELOAD_STANDBY);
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
    this.#extras = await checkedExtras(this.#store, withArchivedUsers(map, wanted), wanted);
    if (found.phase !== "releasing") {
      await mustBeNewestTimeline(objects, found.position).catch(advise);
      monitor.notify(`waiting for ${this.#store.name} to reach the end of the archive\n`);
      await (await this.#startDrain(found, objects)).untilEndOf(last).catch(advise);
    }
    return this.#claim();
  }

  #claimAsItIs(found: StandbyCheckpoint): Promise<StandbyTarget> {
    const reason = whyIncomplete(found);
    if (reason === undefined || this.#job.isForced || found.phase === "releasing") return this.#claim();
    throw notPromoted(
      `${this.#store.name} is incomplete. ${reason}`,
      `Only a replayer with the archive can complete it. ${FORCE_PROMOTES}`,
    );
  }

  async #startDrain({ phase }: StandbyCheckpoint, objects: ObjectStore): Promise<Drain> {
    const { target, retry, signal, monitor, isForced } = this.#job;
    if (phase === "promoting") {
      const claimed = await StandbyTarget.takeOver(this.#store, true);
      if (claimed.checkpoint.phase === "promoting") await claimed.update({ phase: "following" });
    }
    const notify = (line: string): void => monitor.notify(`${line}\n`);
    this.#drain = new Drain(this.#store, {
      objects,
      address: async () => target,
      timeoutMs: retry.timeoutMs,
      isForced,
      signal,
      notify,
    });
    return this.#drain;
  }

  async #claim(isDrained?: (position: MirrorPosition) => boolean): Promise<StandbyTarget> {
    const { name } = this.#store;
    const target = await StandbyTarget.takeOver(this.#store, this.#job.isForced, ({ position }) => {
      if (isDrained?.(position) === false)
        throw notPromoted(`${name} has lost its last changes.`, "Check whether it has restarted.");
    });
    if (target.checkpoint.phase === "releasing") return target;
    await target.mustBeIntact();
    await target.update({ phase: "releasing", drained: isDrained !== undefined });
    return target;
  }

  async #release(target: StandbyTarget): Promise<Promoted> {
    const [store, { monitor }, { checkpoint }] = [this.#store, this.#job, target];
    this.#state = `${store.name} no longer follows. Repeat the command to finish its promotion.`;
    const inexact = whyInexact(checkpoint);
    if (inexact !== undefined) monitor.warn(`warning: ${store.name} may differ from the source. ${inexact}\n`);
    if (checkpoint.indexesDiffer === true)
      monitor.warn(`warning: ${store.name} has refused some of the source's indexes. The replayer has named them.\n`);
    await endFollowing(store, checkpoint.held, monitor);
    await storeExtras(store, this.#extras, this.#job, async () => {
      if (store.topology.kind === "sherd") await callOrThrow(store, "CONFIG", "SET", "read-only", "no");
      else await markPromoted(store);
      await target.remove();
      this.#state = `${store.name} accepts writes, but the user ${ownUserOf(store)} may be unchanged. Repeat the command with --force.`;
    });
    this.#state = `${store.name} is promoted. Repeat the command to demote the source.`;
    const { position } = checkpoint;
    return { timeMs: completeToMs(position), users: this.#extras.users.length, doubt: doubtOf(position) ?? inexact };
  }
}
