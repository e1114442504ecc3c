import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { addressName } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import type { RespAddress } from "../options.ts";
import {
  type Checkpoint,
  type CheckpointKey,
  type ReplayOptions,
  type SourcePart,
  TtlHolder,
} from "../replay/index.ts";
import { sentence } from "../target/types.ts";
import { LagClock } from "./lag.ts";
import { LinkLost, MasterLink, type Position } from "./master-link.ts";
import { SpoolApplier } from "./spool-applier.ts";
import type { StreamSpool } from "./stream-spool.ts";
import { untilAborted } from "./until-aborted.ts";

const ACK_INTERVAL_MS = 1_000;
/** A short pause keeps the gap within the source's backlog. */
const RECONNECT_DELAY_MS = 200;
/** Each snapshot makes the source fork, so the pause grows by this much with each one that fails, up to a limit. */
const SNAPSHOT_DELAY_MS = 2_000;
const SNAPSHOT_DELAY_MS_MAX = 60_000;

export interface FollowerOptions extends ReplayOptions {
  /** What the checkpoint records about the source. */
  readonly source: SourcePart;
  /** The master's address, which a failover changes. Without it, only the spool is applied. */
  readonly address: (() => RespAddress) | undefined;
  /** How long the source may be unreachable. */
  readonly timeoutMs: number;
}

const count = (number: number): string => number.toLocaleString("en");

/**
 * Follows one master. Two tasks run side by side: one receives into the spool and reconnects, and the other applies the
 * spool. So the source is never slowed by the target, and the spool is applied even while the source is unreachable.
 */
export class Follower {
  readonly key: CheckpointKey;
  readonly #spool: StreamSpool;
  readonly #options: FollowerOptions;
  readonly #stopped = new AbortController();
  #lag = new LagClock();
  #applying: { readonly applier: SpoolApplier; readonly stop: () => Promise<void> } | undefined;
  #link: MasterLink | undefined;
  #linkState: "connecting" | "snapshot" | "streaming" = "connecting";
  /** The first failure since the link last worked. */
  #outage: { readonly sinceMs: number; cause: string } | undefined;
  #snapshotOffset = 0;
  /** The snapshots that were begun since the last one that arrived whole. */
  #failedSnapshots = 0;

  /** The key must have been claimed. */
  constructor(key: CheckpointKey, spool: StreamSpool, options: FollowerOptions) {
    this.key = key;
    this.#spool = spool;
    this.#options = options;
  }

  /** The offset up to which the target has the source's writes, or undefined while it lacks a whole snapshot. */
  get appliedOffset(): number | undefined {
    return this.#applying?.applier.replayer === undefined ? undefined : this.key.current?.offset;
  }

  get receivedOffset(): number {
    return this.#spool.position?.offset ?? 0;
  }

  get lastWriteOffset(): number {
    return this.#applying?.applier.replayer?.lastWriteOffset ?? 0;
  }

  /** Everything in the spool has been applied, except for a command or a transaction that is not complete. */
  get isIdle(): boolean {
    return this.#applying?.applier.takenOffset === this.receivedOffset;
  }

  get isStreaming(): boolean {
    return this.#linkState === "streaming";
  }

  /** One line for the operator. */
  get status(): string {
    const { applier } = this.#applying ?? {};
    const applied = this.appliedOffset;
    const link =
      this.#outage === undefined || this.#linkState !== "connecting" ? "" : `; no connection: ${this.#outage.cause}`;
    if (applier === undefined)
      return `${this.#linkState === "snapshot" ? "receiving the snapshot" : "waiting for a snapshot"}${link}`;
    if (applied === undefined) {
      const { loadedKeys, totalKeys } = applier;
      return (
        (totalKeys === undefined
          ? "checking the snapshot"
          : `loading, ${count(loadedKeys)} of ${count(totalKeys)} keys`) + link
      );
    }
    const seconds = (this.#lag.lagMs(applied, performance.now()) / 1000).toFixed(1);
    const omissions = this.key.current?.omissions ? `, ${count(this.key.current.omissions)} left out` : "";
    const commands = applier.replayer?.commands ?? 0;
    const done = `${count(commands)} ${commands === 1 ? "command" : "commands"} applied${omissions}`;
    return `following, lag ${count(this.receivedOffset - applied)} bytes (${seconds} s), ${done}${link}`;
  }

  /** Makes `run` resolve after the transaction in flight. */
  stop(): void {
    this.#stopped.abort(undefined);
    this.#link?.close();
  }

  async run(): Promise<void> {
    const { signal } = this.#stopped;
    try {
      await this.#resume();
      if (this.#options.address === undefined) await untilAborted(signal);
      while (!signal.aborted) await this.#connectAndReceive().catch((error: unknown) => this.#awaitRetry(error));
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      await this.#applying?.stop();
      this.#spool.close();
    }
    if (signal.reason instanceof Failure) throw signal.reason.cause;
  }

  /** Goes on from the target's checkpoint, with the spool if that fits. */
  async #resume(): Promise<void> {
    const spool = this.#spool;
    const { run = "", phase, offset = 0, source } = this.key.current ?? {};
    if (phase === "replaying" && !spool.has(run, offset))
      await spool.begin(run, { replicationId: source?.replicationId ?? "?", offset });
    if (!spool.has(run, offset) || (phase !== "replaying" && !spool.hasSnapshot)) return spool.clear();
    this.#lag.arrived(this.receivedOffset, performance.now());
    this.#startApplying(undefined);
  }

  #startApplying(first: Checkpoint | undefined): void {
    this.#snapshotOffset = (first ?? (this.key.current as Checkpoint)).offset;
    const controller = new AbortController();
    const applier = new SpoolApplier(this.key, this.#spool, this.#options, controller.signal);
    const done = applier
      .run(first, () => this.#acknowledge())
      .catch((cause: unknown) => {
        if ((cause as Error).name === "AbortError") return;
        this.#stopped.abort(new Failure("the applier has failed", { cause }));
        this.#link?.close();
      });
    const stop = (): Promise<void> => {
      controller.abort();
      return done;
    };
    this.#applying = { applier, stop };
  }

  #acknowledge(): void {
    if (this.isStreaming) this.#link?.acknowledge(this.appliedOffset ?? this.#snapshotOffset);
  }

  async #awaitRetry(error: unknown): Promise<void> {
    const { signal } = this.#stopped;
    if (!(error instanceof LinkLost) || signal.aborted) throw error;
    const { name, timeoutMs, notify } = this.#options;
    if (this.#outage === undefined)
      notify(`${name}: the connection is lost, and is retried: ${sentence(error.message)}\n`);
    this.#outage = { sinceMs: this.#outage?.sinceMs ?? performance.now(), cause: error.message };
    if (performance.now() - this.#outage.sinceMs >= timeoutMs) {
      const detail = `${name} has been unavailable for ${timeoutMs / 1000} s: ${sentence(error.message)}`;
      throw new SherdError("SHERD_UNREACHABLE", detail, { cause: error });
    }
    const delayMs = RECONNECT_DELAY_MS + Math.min(this.#failedSnapshots * SNAPSHOT_DELAY_MS, SNAPSHOT_DELAY_MS_MAX);
    await sleep(delayMs, undefined, { signal });
  }

  async #connectAndReceive(): Promise<void> {
    const address = (this.#options.address as () => RespAddress)();
    const link = new MasterLink(address);
    this.#link = link;
    const timer = setInterval(() => this.#acknowledge(), ACK_INTERVAL_MS);
    try {
      const from = this.#spool.position;
      const start = await link.start(from);
      if (start.isFull) await this.#receiveSnapshot(link, start, addressName(address));
      else this.#spool.continueAs(start.replicationId);
      if (this.#outage !== undefined) this.#options.notify(`${this.#options.name}: connected again\n`);
      [this.#linkState, this.#outage] = ["streaming", undefined];
      this.#acknowledge();
      for await (const chunk of link.commands) {
        this.#spool.append(chunk);
        this.#lag.arrived(this.receivedOffset, performance.now());
      }
    } finally {
      this.#linkState = "connecting";
      clearInterval(timer);
      link.close();
    }
  }

  async #receiveSnapshot(link: MasterLink, start: Position, name: string): Promise<void> {
    const known = this.#spool.position?.replicationId ?? this.key.current?.source?.replicationId;
    if (this.key.current?.phase === "replaying") {
      // The source may have restarted without its data. Then the target has the only copy.
      if (known !== start.replicationId) throw historyLost(name);
      this.#options.notify(
        `${name} no longer has the missed writes in its backlog (repl-backlog-size), so all keys are copied again.\n`,
      );
    }
    this.#linkState = "snapshot";
    await this.#applying?.stop();
    this.#applying = undefined;
    this.#lag = new LagClock();
    const run = randomUUID();
    this.#failedSnapshots += 1;
    await this.#spool.begin(run, start, link.snapshot());
    this.#failedSnapshots = 0;
    this.#startApplying({
      run,
      phase: this.key.current === undefined ? "loading" : "clearing",
      keys: 0,
      offset: start.offset,
      database: 0,
      held: new TtlHolder().held,
      omissions: 0,
      source: { ...this.#options.source, replicationId: start.replicationId },
    });
  }
}

/** Tells a failure from a requested stop, as the reason of an aborted signal. */
class Failure extends Error {}

const historyLost = (name: string): SherdError =>
  new SherdError(
    "SHERD_REPLAY_STOPPED",
    `${name} cannot continue its earlier stream, because it has restarted or is another server. The target is unchanged. --start-over replaces its keys with those that the source has now, and --finish --without-source keeps them.`,
  );
