import {
  type Aggregation,
  type Budget,
  bytesOf,
  type CursorOptions,
  type MemoryPool,
  outputOf,
  parseCursorCommand,
  type Row,
} from "../../aggregation/index.ts";
import { runToEnd } from "../../base/index.ts";
import { array, err, integer, OK, parseOrError, type Reply, searchError } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { IndexDefinition } from "../../search/index.ts";
import { RowsReply } from "./aggregate-reply.ts";
import type { IndexCaller } from "./caller.ts";

export const CURSORS_MAX = 1_024;
/** A page is built without a pause, so it ends at this size even if COUNT asks for more. */
const PAGE_BYTES_MAX: number = 1024 * 1024;

const WHY_MISSING = "A cursor exists only on the node that opened it, and only until it has been idle for MAXIDLE";
const TOO_MANY = err(
  `the node has ${CURSORS_MAX} open cursors; read them to the end, or close them with FT.CURSOR DEL`,
);
const TOO_LARGE = err(
  "the node's memory for cursors is full; close some, LOAD fewer fields, or raise the setting memoryMib",
);

/** The complete result of an aggregation. */
export interface CursorResult {
  readonly index: IndexDefinition;
  /** The name or alias that the client has used. */
  readonly usedName: string;
  readonly layout: Aggregation["layout"];
  readonly rows: (Row | undefined)[];
  readonly total: number;
  /** It has reserved `bytesOf` each row. */
  readonly budget: Budget;
}

interface Cursor extends CursorResult {
  readonly id: number;
  options: CursorOptions;
  next: number;
  expiresAtMs: number;
}

/** The numbers in FT.INFO's `cursor_stats`. */
export interface CursorCounts {
  readonly ofNode: number;
  readonly ofIndex: number;
}

/** The open cursors of a node. They take at most half of the pool, so that aggregations can still run. */
export class Cursors {
  readonly #node: NodeApi;
  readonly #pool: MemoryPool;
  readonly #randomBytes: (count: number) => Uint8Array;
  readonly #byId: Map<number, Cursor> = new Map();
  /** No cursor expires before this time. */
  #sweepAtMs: number = Infinity;

  constructor(node: NodeApi, pool: MemoryPool, randomBytes: (count: number) => Uint8Array) {
    this.#node = node;
    this.#pool = pool;
    this.#randomBytes = randomBytes;
    node.onTick((nowMs) => {
      if (nowMs >= this.#sweepAtMs) this.#sweep(nowMs);
      return undefined;
    });
  }

  countsOf(name: string): CursorCounts {
    const cursors = [...this.#byId.values()];
    return { ofNode: cursors.length, ofIndex: cursors.filter(({ index }) => index.name === name).length };
  }

  /** Takes over the result's memory. Returns the reply with the first page, and the id, which is 0 if that is all. */
  open(result: CursorResult, options: CursorOptions, resp: 2 | 3): { reply: Reply; id: number } {
    const cursor: Cursor = { ...result, id: this.#newId(), options, next: 0, expiresAtMs: 0 };
    this.#byId.set(cursor.id, cursor);
    const reply = this.#read(cursor, resp);
    if (!this.#byId.has(cursor.id)) return { reply, id: 0 };
    let bytes = 0;
    for (const { budget } of this.#byId.values()) bytes += budget.bytes;
    if (this.#byId.size <= CURSORS_MAX && bytes <= this.#pool.bytesMax / 2) return { reply, id: cursor.id };
    const refusal = this.#byId.size > CURSORS_MAX ? TOO_MANY : TOO_LARGE;
    this.close(cursor.id);
    return { reply: refusal, id: 0 };
  }

  close(id: number): void {
    this.#byId.get(id)?.budget.release();
    this.#byId.delete(id);
  }

  /** Runs FT.CURSOR. */
  run(args: readonly Uint8Array[], caller: Pick<IndexCaller, "resp" | "checkPrefixes">): Reply {
    const command = parseOrError(parseCursorCommand, args);
    if ("type" in command) return command;
    const { deletes, index, id, count, idleMs } = command;
    const cursor = this.#byId.get(id);
    if (cursor === undefined || (index !== cursor.usedName && index !== cursor.index.name))
      return searchError(deletes ? "Cursor does not exist" : `Cursor not found, id: ${id}. ${WHY_MISSING}`);
    const denied = caller.checkPrefixes(cursor.index.schema.prefixes, false);
    if (denied !== undefined) return denied;
    if (deletes) {
      this.close(id);
      return OK;
    }
    cursor.options = { count: count || cursor.options.count, idleMs: idleMs || cursor.options.idleMs };
    return this.#read(cursor, caller.resp);
  }

  #read(cursor: Cursor, resp: 2 | 3): Reply {
    const { rows, layout, budget, options } = cursor;
    const page = new RowsReply(resp);
    const [from, end] = [cursor.next, Math.min(rows.length, cursor.next + options.count)];
    for (; cursor.next < end && page.bytes < PAGE_BYTES_MAX; cursor.next += 1) {
      const row = rows[cursor.next] as Row;
      rows[cursor.next] = undefined;
      budget.release(bytesOf(row));
      runToEnd(page.add(outputOf(row, layout)));
    }
    cursor.expiresAtMs = this.#node.nowMs + options.idleMs;
    this.#sweepAtMs = Math.min(this.#sweepAtMs, cursor.expiresAtMs);
    // As in Redis, a cursor stays open after a full page, and the empty page that may follow has a total of 0.
    const isDone = cursor.next === rows.length && cursor.next - from < options.count;
    const total = from > 0 && from === rows.length ? 0 : cursor.total;
    if (isDone) this.close(cursor.id);
    return array([page.finish(total), integer(isDone ? 0 : cursor.id)]);
  }

  /** An id has 53 random bits, which a JavaScript client can hold. So no other node or process has had it. */
  #newId(): number {
    let id = this.#randomBytes(7).reduce((sum, byte, at) => (at === 0 ? byte % 32 : 256 * sum + byte), 0);
    while (id === 0 || this.#byId.has(id)) id = (id + 1) % 2 ** 53;
    return id;
  }

  #sweep(nowMs: number): void {
    this.#sweepAtMs = Infinity;
    for (const { id, expiresAtMs } of this.#byId.values()) {
      if (nowMs >= expiresAtMs) this.close(id);
      else this.#sweepAtMs = Math.min(this.#sweepAtMs, expiresAtMs);
    }
  }
}
