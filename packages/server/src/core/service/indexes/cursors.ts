import {
  type Aggregation,
  type Budget,
  bytesOf,
  type CursorCommand,
  type CursorOptions,
  type MemoryPool,
  outputOf,
  type Row,
} from "../../aggregation/index.ts";
import { crc32, latin1Bytes, type NodeId } from "../../base/index.ts";
import { err, type Reply } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { IndexDefinition } from "../../search/index.ts";
import { type Page, pageReply, pageRowOf } from "./aggregate-reply.ts";

export const CURSORS_MAX = 1_024;
/** A page is built without a pause, so it ends at this size even if COUNT asks for more. */
const PAGE_BYTES_MAX: number = 1024 * 1024;
/** With JSON's escapes, such a page still fits into a message. */
export const FORWARDED_BYTES_MAX: number = 2 * PAGE_BYTES_MAX;

/** An id has 53 bits, which a JavaScript client can hold: 12 with the tag of its node, and 41 random ones. */
const TAGS = 2 ** 12;
const IDS_PER_TAG = 2 ** 41;
export const tagOfId = (id: number): number => Math.floor(id / IDS_PER_TAG);
/** Two nodes may have the same tag. */
export const tagOfNode = (node: NodeId): number => crc32(latin1Bytes(node)) % TAGS;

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

/** Unless the user `isAllowed`, the command has no effect, and the answer has the prefixes to check. */
export interface CursorQuery extends CursorCommand {
  readonly isAllowed: boolean;
}

export type CursorAnswer =
  | { readonly kind: "missing" | "closed" | "tooLarge" }
  | { readonly kind: "prefixes"; readonly prefixes: readonly string[] }
  | ({ readonly kind: "page" } & Page);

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
    const reply = pageReply(this.#read(cursor, Infinity), resp);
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

  has(id: number): boolean {
    return this.#byId.has(id);
  }

  /** Runs FT.CURSOR. A row beyond `bytesMax` stays in the cursor. */
  answer({ deletes, index, id, count, idleMs, isAllowed }: CursorQuery, bytesMax: number): CursorAnswer {
    const cursor = this.#byId.get(id);
    if (cursor === undefined || (index !== cursor.usedName && index !== cursor.index.name)) return { kind: "missing" };
    if (!isAllowed) return { kind: "prefixes", prefixes: cursor.index.schema.prefixes };
    if (deletes) {
      this.close(id);
      return { kind: "closed" };
    }
    cursor.options = { count: count || cursor.options.count, idleMs: idleMs || cursor.options.idleMs };
    const page = this.#read(cursor, bytesMax);
    return page.rows.length === 0 && page.id !== 0 ? { kind: "tooLarge" } : { kind: "page", ...page };
  }

  #read(cursor: Cursor, bytesMax: number): Page {
    const { rows, layout, budget, options } = cursor;
    const nameBytes = layout.columns.reduce((sum, { name }) => sum + name.length, 0);
    const taken: Page["rows"][number][] = [];
    const [from, end] = [cursor.next, Math.min(rows.length, cursor.next + options.count)];
    for (let pageBytes = 0; cursor.next < end && pageBytes < PAGE_BYTES_MAX; cursor.next += 1) {
      const stored = rows[cursor.next] as Row;
      const storedBytes = bytesOf(stored);
      if (pageBytes + nameBytes + storedBytes > bytesMax) break;
      rows[cursor.next] = undefined;
      budget.release(storedBytes);
      const { row, bytes } = pageRowOf(outputOf(stored, layout));
      taken.push(row);
      pageBytes += bytes;
    }
    cursor.expiresAtMs = this.#node.nowMs + options.idleMs;
    this.#sweepAtMs = Math.min(this.#sweepAtMs, cursor.expiresAtMs);
    // As in Redis, a cursor stays open after a full page, and the empty page that may follow has a total of 0.
    const isDone = cursor.next === rows.length && cursor.next - from < options.count;
    const total = from > 0 && from === rows.length ? 0 : cursor.total;
    if (isDone) this.close(cursor.id);
    return { rows: taken, total, id: isDone ? 0 : cursor.id };
  }

  #newId(): number {
    const first = tagOfNode(this.#node.id) * IDS_PER_TAG;
    let offset = this.#randomBytes(7).reduce((sum, byte) => (256 * sum + byte) % IDS_PER_TAG, 0);
    while (first + offset === 0 || this.#byId.has(first + offset)) offset = (offset + 1) % IDS_PER_TAG;
    return first + offset;
  }

  #sweep(nowMs: number): void {
    this.#sweepAtMs = Infinity;
    for (const { id, expiresAtMs } of this.#byId.values()) {
      if (nowMs >= expiresAtMs) this.close(id);
      else this.#sweepAtMs = Math.min(this.#sweepAtMs, expiresAtMs);
    }
  }
}
