import { rmdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { addressName } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { ensureDirectory } from "../../daemon/durable-file.ts";
import { lockDirectory } from "../../platform/disk/index.ts";
import {
  describeIndexes,
  describeUnknownIdentity,
  mustFitCeiling,
  namingFile,
  type RoleOptions,
  RoleWatch,
  type Store,
  warningsOfIndexes,
} from "../data/index.ts";
import {
  type Checkpoint,
  CheckpointKey,
  COPY_AGAIN,
  describeLostSuspension,
  mustBeEmpty,
  resumeExpiry,
  type Scope,
  SlotsMove,
} from "../replay/index.ts";
import { Follower } from "./follower.ts";
import { type CopiedIndexes, copyIndexes } from "./indexes.ts";
import { layoutOf, type Master, type MasterState, Masters, slotsOfLayout } from "./masters.ts";
import type { MasterStatus } from "./status.ts";
import { StreamSpool } from "./stream-spool.ts";
import { expiryModeOf, TargetSetup } from "./target-setup.ts";
import { untilAborted } from "./until-aborted.ts";

const POLL_MS = 20;
const STATUS_INTERVAL_MS = 1_000;
/** `finish` waits this long for further writes before it believes that the clients have stopped. */
const QUIET_MS = 1_000;
/** A smaller backlog rarely covers a restart of the copier. */
const BACKLOG_BYTES_MIN = 64 * 1024 * 1024;

export interface FollowOptions extends RoleOptions {
  /** Undefined if the source is gone, and only the spool is to be applied. */
  readonly source: Store | undefined;
  readonly target: Store;
  readonly only: Scope["only"];
  readonly spoolDirectory: string;
  readonly skipsUnsupported: boolean;
  readonly timeoutMs: number;
  /** Stops the work, which can be continued later. */
  readonly signal: AbortSignal;
  readonly notify: (line: string) => void;
  /** Gets the status of each master every second. */
  readonly onStatus: (masters: readonly MasterStatus[]) => void;
}

/** Copies the source and applies its writes until the signal aborts. */
export function follow(
  options: FollowOptions & { readonly source: Store; readonly startsOver: boolean; readonly isForced: boolean },
): Promise<void> {
  return withSpool(options, async () => {
    const { target, notify } = options;
    const masters = new Masters(options.source);
    const isShared = await masters.sharesDataWith(target);
    if (isShared === undefined) {
      const detail = describeUnknownIdentity(options.source, target);
      const advice =
        "--start-over could delete the source's keys. Empty the target yourself, and leave that option out.";
      if (options.startsOver) throw new SherdError("SHERD_CONFIG_INVALID", detail, { advice });
      notify(`warning: ${detail}\n`);
    } else if (isShared) {
      const detail = `${target.name} is the source itself, or its master or replica. Name another store in --to.`;
      throw new SherdError("SHERD_CONFIG_INVALID", detail);
    }
    const keys = masters.list.map((_, index) => new CheckpointKey(target, String(index)));
    // The old checkpoints are not read when starting over, so each follower asks for a snapshot.
    if (options.startsOver) await keys[0]?.mustAllowTransactions();
    else await claimToFollow(options, keys, masters);
    const { backlogBytes, isReplica } = await masters.stateOf(0);
    if (isReplica)
      notify(
        `${options.source.name} is a replica, and its own lag is not shown here. Run --finish with the address of its master.\n`,
      );
    if (backlogBytes < BACKLOG_BYTES_MIN)
      notify(
        "The source has a small backlog, so an interruption may need a new full copy. Raise it with CONFIG SET repl-backlog-size.\n",
      );
    await withFollowers(options, keys, masters, (_, signal) => untilAborted(signal));
  });
}

export interface Finished {
  /** The number of keys and commands that were left out. */
  readonly omissions: number;
  /** The source is gone, and its slots had moved, so their keys may be missing from the target. */
  readonly mayLackSlots: boolean;
  /** Undefined without the source. */
  readonly indexes: CopiedIndexes | undefined;
}

/**
 * Applies the source's remaining writes, and removes the traces of following from the target. It can be repeated after an
 * interruption.
 */
export async function finish(options: FollowOptions): Promise<Finished> {
  const { source, target, only, notify, spoolDirectory } = options;
  let indexes: CopiedIndexes | undefined;
  let mayLackSlots = false;
  const omissions = await withSpool(options, async () => {
    const keys = await claimAll(target);
    for (const key of keys) mustCopySameDatabases(key, only);
    const checkpoints = (): Checkpoint[] => keys.flatMap(({ current }) => current ?? []);
    const roles = source && (await RoleWatch.begin(source, options));
    if (!checkpoints().some(({ phase }) => phase === "releasing")) {
      const masters = options.source && new Masters(options.source);
      const lost = await describeLostSuspension(target, { only }, expiryModeOf(keys));
      if (lost !== undefined && masters !== undefined) throw cannotContinue(lost, KEEP_KEYS);
      if (lost !== undefined) notify(`warning: ${lost}\n`);
      if (
        masters === undefined &&
        (checkpoints().length < keys.length || checkpoints().some(({ phase }) => phase !== "replaying"))
      )
        throw stopped(
          "The target does not have the whole snapshot yet, so the copy cannot be finished without the source.",
        );
      await withFollowers(options, keys, masters, (followers, signal) => catchUp(followers, masters, options, signal));
      options.signal.throwIfAborted();
    }
    await mustFitCeiling(target);
    indexes = source && (await copyIndexes(source, target, "end"));
    await roles?.end();
    for (const key of keys) if (key.current !== undefined) await key.update({ phase: "releasing" });
    await resumeExpiry(
      target,
      { only },
      checkpoints().map(({ held }) => held),
    );
    // With the source, the followers have just found all slots in their places.
    mayLackSlots = source === undefined && checkpoints().some(({ haveSlotsMoved }) => haveSlotsMoved === true);
    const limit = roles === undefined ? " that the spool had" : roles.readsReplica ? " that the replica had" : "";
    if (!mayLackSlots) notify(`The target has all writes${limit}, and clients can use it.\n`);
    const total = checkpoints().reduce((sum, checkpoint) => sum + checkpoint.omissions, 0);
    // The first checkpoint records the number of checkpoints, so it is deleted last.
    for (const [index, key] of [...keys.entries()].reverse()) {
      rmSync(join(spoolDirectory, `master-${index}`), { recursive: true, force: true });
      if (key.current !== undefined) await key.commit(undefined);
    }
    return total;
  });
  removeIfEmpty(join(spoolDirectory, "lock"), spoolDirectory);
  return { omissions, mayLackSlots, indexes };
}

const KEEP_KEYS = "--finish --without-source keeps the keys that are left.";

const cannotContinue = (detail: string, advice: string): SherdError =>
  new SherdError("SHERD_REPLAY_STOPPED", detail, { advice, lastResort: COPY_AGAIN });

const stopped = (detail: string): SherdError => new SherdError("SHERD_REPLAY_STOPPED", detail);

function removeIfEmpty(...directories: readonly string[]): void {
  try {
    for (const directory of directories) rmdirSync(directory);
  } catch {
    // The directory has other files, or is a mount point.
  }
}

async function withSpool<T>({ spoolDirectory }: FollowOptions, body: () => Promise<T>): Promise<T> {
  return namingFile(spoolDirectory, async () => {
    ensureDirectory(spoolDirectory, { mode: 0o700 });
    const lock = await lockDirectory(spoolDirectory).catch((cause: unknown) => {
      const isHeld = cause instanceof SherdError && cause.code === "SHERD_DATA_IN_USE";
      throw isHeld
        ? stopped(`Another \`sherd copy\` uses ${spoolDirectory}. Stop it first, or choose another --spool.`)
        : cause;
    });
    try {
      return await body();
    } finally {
      await lock.release();
    }
  });
}

/** Throws unless the target is empty, or has a copy that can be continued. */
async function claimToFollow(
  { target, only }: FollowOptions,
  keys: readonly CheckpointKey[],
  masters: Masters,
): Promise<void> {
  const notEmpty = (key: string): SherdError =>
    cannotContinue(
      `${target.name} must be empty, and has ${key}.`,
      "If an earlier copy was finished, clients may be using it. Use an empty target.",
    );
  for (const [index, key] of keys.entries()) {
    const found = await key.claim();
    if (found?.phase === "releasing") throw stopped("The copy is being finished. Run the command with --finish.");
    if (found === undefined) await mustBeEmpty(target, { only, slots: masters.list[index]?.slots }, notEmpty);
    mustCopySameDatabases(key, only);
  }
  const lost = await describeLostSuspension(target, { only }, expiryModeOf(keys));
  if (lost !== undefined) throw cannotContinue(lost, KEEP_KEYS);
}

const describeScope = (only: Scope["only"]): string =>
  only === undefined ? "all databases" : `database ${only.from} to database ${only.to}`;

function mustCopySameDatabases({ current }: CheckpointKey, only: Scope["only"]): void {
  const recorded = current?.source?.databases;
  if (recorded !== undefined && recorded !== describeScope(only))
    throw stopped(`The copy was started for ${recorded}. Give the same database numbers in --from and --to.`);
}

async function claimAll(target: Store): Promise<CheckpointKey[]> {
  const first = new CheckpointKey(target, "0");
  const masters = (await first.claim())?.source?.masters;
  if (masters === undefined)
    throw stopped(
      `${target.name} has no copy to finish. It is finished already, was never started with --follow, or its keys were deleted. If \`sherd status\` still reports suspended expiry, send SHERD.EXPIRY RESUME.`,
    );
  const others = Array.from({ length: masters - 1 }, (_, at) => new CheckpointKey(target, String(at + 1)));
  for (const key of others) await key.claim();
  return [first, ...others];
}

/** Works like `runFollowers`, and records a move of slots for a later `finish` that cannot ask the source. */
const withFollowers: typeof runFollowers = (options, keys, masters, body) =>
  runFollowers(options, keys, masters, body).catch(async (error: unknown) => {
    if (error instanceof SlotsMove)
      await keys.find(({ current }) => current !== undefined)?.update({ haveSlotsMoved: true });
    throw error;
  });

/** Runs a follower for each master until `body` resolves, the signal aborts, or anything fails. */
async function runFollowers(
  options: FollowOptions & { readonly startsOver?: boolean; readonly isForced?: boolean },
  keys: readonly CheckpointKey[],
  masters: Masters | undefined,
  body: (followers: readonly Follower[], signal: AbortSignal) => Promise<void>,
): Promise<void> {
  if (masters !== undefined && masters.list.length !== keys.length) throw new SlotsMove();
  const setup = new TargetSetup(options, keys);
  const named = keys.map((key, index) => followerOf(options, key, index, masters, setup));
  const followers = named.map(({ follower }) => follower);
  const done = new AbortController();
  const signal = AbortSignal.any([options.signal, done.signal]);
  const repeat = async (step: () => Promise<void> | void): Promise<void> => {
    for (;;) await sleep(STATUS_INTERVAL_MS, undefined, { signal }).then(step);
  };
  const runs = followers.map((follower) => follower.run());
  const others = [
    body(followers, signal),
    repeat(() => options.onStatus(named.map(({ name, follower }) => ({ name, ...follower.status })))),
    repeat(async () => {
      await masters?.refresh();
      for (const follower of followers) follower.leaveFormerMaster();
    }),
    ...followers.map((follower) => repeat(() => follower.allowShutdown())),
  ];
  try {
    await Promise.race([...runs, ...others]);
  } catch (error) {
    if (!options.signal.aborted) throw error;
  } finally {
    done.abort();
    for (const follower of followers) follower.stop();
    await Promise.allSettled(runs);
  }
}

function followerOf(
  options: FollowOptions,
  key: CheckpointKey,
  index: number,
  masters: Masters | undefined,
  setup: TargetSetup,
) {
  const { only, skipsUnsupported, notify, timeoutMs } = options;
  const master = masters?.list[index];
  const recorded = key.current?.source;
  const databases = describeScope(only);
  const source =
    masters === undefined
      ? (recorded as NonNullable<typeof recorded>)
      : { layout: layoutOf(master as Master), masters: masters.list.length, databases };
  if (recorded !== undefined && recorded.layout !== source.layout) throw new SlotsMove();
  const name = master === undefined ? `master ${index + 1}` : addressName(master.address);
  const access = masters && {
    address: () => ({ ...masters.store.address, ...masters.list[index]?.address }),
    runsAt: masters.runsAt.bind(masters),
    state: () => masters.stateOf(index),
    isShuttingDown: () => masters.isShuttingDown(index),
  };
  const spool = new StreamSpool(join(options.spoolDirectory, `master-${index}`));
  const scope = { only, slots: slotsOfLayout(source.layout) };
  const loadIndexes = async (): Promise<boolean> => {
    // All masters have the same indexes.
    if (masters === undefined || index > 0) return true;
    const { stored, unread } = await copyIndexes(masters.store, options.target, "load");
    notify(warningsOfIndexes(stored, unread) + describeIndexes(stored, unread));
    return unread.lacksSearch !== true;
  };
  return {
    name,
    follower: new Follower(key, spool, {
      name,
      scope,
      origin: "stream",
      skipsUnsupported,
      skipsSlotMoves: masters === undefined,
      notify,
      timeoutMs,
      source,
      master: access,
      setup,
      loadIndexes,
    }),
  };
}

/** Resolves when the target has everything. Throws if the source's clients still write. */
async function catchUp(
  followers: readonly Follower[],
  masters: Masters | undefined,
  { notify }: FollowOptions,
  signal: AbortSignal,
): Promise<void> {
  const until = async (isDone: () => boolean): Promise<void> => {
    while (!isDone()) await sleep(POLL_MS, undefined, { signal });
  };
  if (masters === undefined) return until(() => followers.every(({ isIdle }) => isIdle));
  const reach = async (): Promise<MasterState[]> => {
    await until(() => followers.every(({ isStreaming }) => isStreaming));
    const goals = await Promise.all(followers.map((_, index) => masters.stateOf(index)));
    await until(() =>
      followers.every(({ appliedOffset = -1 }, at) => appliedOffset >= (goals[at] as MasterState).offset),
    );
    return goals;
  };
  // A `WriteWatch` keeps the commands that it sees in memory, so the followers catch up before the watches start.
  await reach();
  const watches = followers.map((follower) => follower.watchWrites());
  const before = await reach();
  await sleep(QUIET_MS, undefined, { signal });
  const after = await reach();
  if (!(await masters.mustNotMigrateKeys()))
    notify(
      "warning: the source does not tell whether slots are migrating, so keys of such a slot could be missing. The user needs the rule +cluster|nodes.\n",
    );
  await masters.refresh();
  if (watches.some((watch, at) => watch.hasClientWrites(before[at] as MasterState, after[at] as MasterState)))
    throw stopped("Clients still write to the source. Stop them and run the command again, or continue with --follow.");
}
