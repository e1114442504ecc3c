import { setTimeout as sleep } from "node:timers/promises";
import { SherdError } from "../../core/base/index.ts";
import { evictionLimitOf, type Store } from "../data/index.ts";
import {
  CheckpointKey,
  type ExpiryMode,
  FORCE_START_OVER,
  mustBeEmpty,
  type Scope,
  suspendExpiry,
} from "../replay/index.ts";

const POLL_MS = 20;

interface SetupOptions {
  readonly target: Store;
  readonly only: Scope["only"];
  readonly startsOver?: boolean;
  /** `startsOver` may replace the target's keys by an empty source. */
  readonly isForced?: boolean;
  readonly notify: (line: string) => void;
}

/** Prepares the target for its first snapshot, once for all masters. Until then the target is unchanged. */
export class TargetSetup {
  readonly #options: SetupOptions;
  readonly #keys: readonly CheckpointKey[];
  readonly #withSnapshot = new Set<CheckpointKey>();
  #isSourceEmpty = true;
  #mode: Promise<ExpiryMode> | undefined;

  /** There is one key for each master. */
  constructor(options: SetupOptions, keys: readonly CheckpointKey[]) {
    this.#options = options;
    this.#keys = keys;
  }

  /**
   * Call this when the snapshot of the key's master has arrived and has been checked. With `startsOver`, it waits for
   * the snapshots of all masters, because the target's keys may be the only copy until then.
   */
  async prepare(key: CheckpointKey, snapshotKeys: number, signal: AbortSignal): Promise<ExpiryMode> {
    if (snapshotKeys > 0) this.#isSourceEmpty = false;
    this.#withSnapshot.add(key);
    while (this.#options.startsOver === true && this.#withSnapshot.size < this.#keys.length)
      await sleep(POLL_MS, undefined, { signal });
    signal.throwIfAborted();
    this.#mode ??= this.#prepareOnce();
    return this.#mode;
  }

  async #prepareOnce(): Promise<ExpiryMode> {
    const { target, only, startsOver, isForced, notify } = this.#options;
    if (startsOver === true && this.#isSourceEmpty && isForced !== true)
      await mustBeEmpty(target, { only }, (key) => emptySourceError(target, key));
    if (startsOver === true) await clearTarget(target, only);
    const mode = expiryModeOf(this.#keys) ?? (await suspendExpiry(target, { only }, notify));
    if (mode !== "suspended") await mustNotEvict(target);
    return mode;
  }
}

/** A migration can span many runs of the command, so the target's counters could not show all evictions. */
async function mustNotEvict(target: Store): Promise<void> {
  const limit = await evictionLimitOf(target);
  if (limit === undefined) return;
  const detail = `${target.name} may evict keys during the migration (maxmemory-policy ${limit.policy}).`;
  throw new SherdError("SHERD_CONFIG_INVALID", detail, {
    advice: "Set its maxmemory-policy to noeviction until the migration is finished, and run the command again.",
  });
}

const emptySourceError = ({ name }: Store, key: string): SherdError =>
  new SherdError("SHERD_TARGET_NOT_EMPTY", `${name} has data, such as ${key}, and the source has no keys.`, {
    advice: "Nothing was changed. If the source has lost its data, --finish --without-source keeps the target's keys.",
    lastResort: FORCE_START_OVER,
  });

/** All masters of a copy use the mode with which it began. Returns undefined if it has not begun. */
export const expiryModeOf = (keys: readonly CheckpointKey[]): ExpiryMode | undefined =>
  keys.find(({ current }) => current !== undefined)?.current?.held;

/** Deletes the target's keys, including all checkpoints. */
async function clearTarget(target: Store, only: Scope["only"]): Promise<void> {
  const key = new CheckpointKey(target, "0");
  await key.claim().catch((error: unknown) => {
    // A checkpoint that cannot be parsed is deleted too.
    if (!(error instanceof SherdError && error.code === "SHERD_REPLAY_STOPPED")) throw error;
  });
  await key.commit(undefined, [{ database: only?.to ?? 0, command: [only === undefined ? "FLUSHALL" : "FLUSHDB"] }]);
}
