import { MIB, type SlotRange } from "../../../base/index.ts";
import type { Engine, Env } from "../../../env/index.ts";
import type { MemoryDatabase } from "../memory-database.ts";
import type { MemoryKeyspace } from "../memory-keyspace.ts";
import type { PausedCompactions } from "../paused-compactions.ts";
import type { MemoryRows } from "../rows/memory-rows.ts";
import type { KeyView } from "../types.ts";
import type { KeyScanner, ScanSource } from "./key-scanner.ts";
import { UnflushedKeys } from "./unflushed-keys.ts";

/** A view keeps overwritten values on disk, so it is closed this long after it was last read. */
const KEY_VIEW_LEASE_MS = 15_000;
/** No view opens while the others take this much memory. A view takes at least 64 KiB, so this limits their number too. */
const KEY_VIEWS_BYTES_MAX: number = 128 * MIB;

interface KeyViewsDependencies {
  readonly env: Pick<Env, "monotonicMs">;
  readonly engine: Engine;
  readonly rows: MemoryRows;
  readonly keyScanner: KeyScanner;
  readonly pausedCompactions: PausedCompactions;
}

interface Lease {
  readonly bytes: number;
  untilMs: number;
}

/**
 * Implements `Store.openKeyView`. A view is an engine snapshot and a copy of the memtable's keys, both from the same
 * event. Unlike pinned rows, it needs no flush, so no write waits for it.
 */
export class KeyViews {
  readonly #deps: KeyViewsDependencies;
  readonly #leases: Map<KeyView, Lease> = new Map();

  constructor(deps: KeyViewsDependencies) {
    this.#deps = deps;
  }

  open(keyspace: MemoryKeyspace, database: MemoryDatabase, slots: SlotRange): KeyView | undefined {
    const { env, engine, rows, keyScanner, pausedCompactions } = this.#deps;
    let bytes = 0;
    for (const lease of this.#leases.values()) bytes += lease.bytes;
    if (bytes >= KEY_VIEWS_BYTES_MAX) return undefined;
    const { lifecycle } = keyspace;
    const { corruptionCount } = lifecycle;
    const leases = this.#leases;
    const unflushed = new UnflushedKeys(rows, database.keyIndex, slots);
    const lease = { bytes: unflushed.bytes, untilMs: env.monotonicMs() + KEY_VIEW_LEASE_MS };
    let source: ScanSource | undefined = {
      prefix: database.prefix,
      snapshot: pausedCompactions.track(keyspace, engine.snapshot()),
      unflushed,
      keyChanges: database.keyChanges,
      isLost: () => source === undefined || lifecycle.state !== "live" || lifecycle.corruptionCount !== corruptionCount,
    };
    const view: KeyView = {
      get isClosed() {
        return source === undefined;
      },
      scan(range, done) {
        if (source === undefined) return done(undefined);
        lease.untilMs = env.monotonicMs() + KEY_VIEW_LEASE_MS;
        keyScanner.scan({ lifecycle, database, range, done, source });
      },
      close() {
        source?.snapshot.close();
        source = undefined;
        leases.delete(view);
      },
    };
    leases.set(view, lease);
    return view;
  }

  closeExpired(nowMs: number): void {
    for (const [view, { untilMs }] of this.#leases) if (untilMs <= nowMs) view.close();
  }
}
