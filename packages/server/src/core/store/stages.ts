import { type Index, mark, SNAPSHOT_KEPT_MS } from "../base/index.ts";
import type { Engine, Env } from "../env/index.ts";
import type { FrozenDatabase } from "./freeze.ts";
import type { RowCodec } from "./layout.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemorySpace } from "./memory-space.ts";
import { readSystem } from "./opening.ts";
import { SpaceFate, type SpaceRecord } from "./space-table.ts";
import { SpaceStage, type StageHandler } from "./stage.ts";
import { PROGRESS_ROW, readProgress, type StageProgress } from "./stage-progress.ts";
import type { Portion, Writes } from "./writes.ts";

/** The store whose replicas get snapshots. */
export interface StagesSite {
  readonly env: Env;
  readonly engine: Engine;
  readonly codec: RowCodec;
  readonly writes: Writes;
  /** For rows that are to take the place of this one's. */
  newSpace(old: MemorySpace): MemorySpace;
  foundSpace(record: SpaceRecord): MemorySpace;
  putNewDatabase(portion: Portion, database: MemoryDatabase, fate: SpaceFate): void;
  putGeneration(portion: Portion, frozen: FrozenDatabase): void;
  /** The new rows serve. */
  replaced(old: MemorySpace, next: MemorySpace, frozen: readonly FrozenDatabase[]): void;
  /** The record says that the rows are to be cleared. */
  dropped(space: MemorySpace): void;
}

/**
 * Snapshots on their way in, at most one for each replica. One that broke off is kept for a while, also over a start, unless
 * another begins: the rest may come later.
 */
export class Stages {
  readonly #site: StagesSite;
  /** With the rows of those that are kept. */
  readonly spaces: Set<MemorySpace> = new Set();
  /** By the space that they are to replace. */
  readonly #kept: Map<MemorySpace, { readonly stage: SpaceStage; readonly untilMs: number }> = new Map();

  constructor(site: StagesSite) {
    this.#site = site;
  }

  /** Goes on with what is kept of the same snapshot. */
  begin(old: MemorySpace, snapshot: string, done: (stage: SpaceStage) => void): void {
    const kept = this.#kept.get(old)?.stage;
    this.#kept.delete(old);
    if (kept === undefined) return this.#make(old, snapshot, done);
    kept.whenIdle(() => {
      if (kept.snapshot === snapshot && kept.mayGoOn) {
        mark("store: half-arrived snapshot goes on");
        return done(kept);
      }
      kept.drop();
      this.#make(old, snapshot, done);
    });
  }

  /** Chunks that are durable; undefined: nothing is kept of this snapshot. */
  kept(old: MemorySpace, snapshot: string): number | undefined {
    const kept = this.#kept.get(old)?.stage;
    return kept?.snapshot === snapshot && kept.mayGoOn ? kept.chunks : undefined;
  }

  dropKept(old: MemorySpace): void {
    this.#kept.get(old)?.stage.drop();
    this.#kept.delete(old);
  }

  tick(): void {
    for (const [old, { untilMs }] of this.#kept) if (this.#site.env.monotonicMs() >= untilMs) this.dropKept(old);
  }

  #make(old: MemorySpace, snapshot: string, done: (stage: SpaceStage) => void): void {
    const { writes } = this.#site;
    const space = this.#site.newSpace(old);
    this.spaces.add(space);
    writes.addSmall(
      (portion) => this.#site.putNewDatabase(portion, space.databases.zero, SpaceFate.staging),
      () => done(this.#stage(old, space, { snapshot, chunks: 0, rows: 0, digest: 0 })),
    );
  }

  #stage(old: MemorySpace, space: MemorySpace, progress: StageProgress): SpaceStage {
    const { env, codec, writes } = this.#site;
    const handler: StageHandler = {
      put: (portion, frozen) => this.#site.putGeneration(portion, frozen),
      onCommitted: (frozen) => {
        this.spaces.delete(space);
        this.dropKept(old);
        this.#site.replaced(old, space, frozen);
      },
      onDropped: () => {
        this.spaces.delete(space);
        this.#site.dropped(space);
      },
      onKept: () => {
        this.dropKept(old);
        this.#kept.set(old, { stage, untilMs: env.monotonicMs() + SNAPSHOT_KEPT_MS });
      },
      begin: (portion, database) => {
        database.isRecorded = true;
        this.#site.putNewDatabase(portion, database, SpaceFate.staging);
      },
    };
    const stage = new SpaceStage(env, codec, writes, space, old, handler, progress);
    return stage;
  }

  /** What was arriving before this start. `done` hears of what is of no use. */
  load(
    records: readonly SpaceRecord[],
    spaces: readonly MemorySpace[],
    done: (useless: readonly SpaceRecord[]) => void,
  ): void {
    const useless: SpaceRecord[] = [];
    const next = (at: number): void => {
      const old = spaces[at];
      if (old === undefined) return done([...useless, ...records.filter((record) => !spaces.some(isOf(record)))]);
      const parts = records.filter((record) => isOf(record)(old));
      const firsts = parts.filter(({ database }) => database === 0);
      const [first] = firsts;
      // Of two nobody knows whose the other databases are.
      if (first === undefined || firsts.length > 1) {
        useless.push(...parts);
        return next(at + 1);
      }
      readSystem(this.#site.engine, this.#site.codec, first.space, ({ rows, applied, unusable }) => {
        const progress = unusable === undefined ? readProgress(rows.get(PROGRESS_ROW)) : undefined;
        rows.delete(PROGRESS_ROW);
        if (progress === undefined) useless.push(...parts);
        else this.#keep(old, first, parts, rows, applied, progress);
        next(at + 1);
      });
    };
    next(0);
  }

  #keep(
    old: MemorySpace,
    first: SpaceRecord,
    parts: readonly SpaceRecord[],
    rows: ReadonlyMap<string, Uint8Array>,
    applied: Index | undefined,
    progress: StageProgress,
  ): void {
    const space = this.#site.foundSpace(first);
    space.lifecycle.state = "staged";
    for (const { database, space: id } of parts) if (database > 0) space.databases.add(database, id, "some");
    for (const [name, bytes] of rows) space.systemRows.load(name, bytes);
    if (applied !== undefined) space.flushState.load(applied);
    this.spaces.add(space);
    this.#stage(old, space, progress).keep();
  }
}

const isOf =
  ({ group, replica }: SpaceRecord) =>
  (space: MemorySpace): boolean =>
    space.group === group && space.replica === replica;
