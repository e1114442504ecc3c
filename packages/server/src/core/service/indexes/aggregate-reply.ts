/** The replies of FT.AGGREGATE and FT.CURSOR READ, in the forms of Redis Stack. */

import type { OutputField } from "../../aggregation/index.ts";
import { runToEnd, type Steps, smallBytes } from "../../base/index.ts";
import { array, bulk, integer, NIL, type Reply } from "../../execution/commands/index.ts";
import { Items, resp3Envelope, resp3Row } from "./search-reply.ts";

/** A long list is encoded in steps of about this size. */
const STEP_BYTES: number = 32 * 1024;
const ROW_BYTES = 48;

const sizeOf = (text: string | null): number => 16 + (text?.length ?? 0);

/** Some rows of a cursor, as JSON. `id` is 0 if they are the last. */
export interface Page {
  readonly rows: readonly (readonly PageField[])[];
  readonly total: number;
  readonly id: number;
}

type PageField = readonly [name: string, value: string | null | readonly (string | null)[]];

/** Returns the row for a page, and about its size in a reply. */
export function pageRowOf(fields: readonly OutputField[]): { row: PageField[]; bytes: number } {
  let bytes = ROW_BYTES;
  const row = fields.map(([name, value]): PageField => {
    const isText = typeof value === "string" || value === null;
    bytes += name.length + sizeOf(isText ? value : null);
    if (isText) return [name, value];
    const texts = Array.from(value);
    for (const text of texts) bytes += sizeOf(text);
    return [name, texts];
  });
  return { row, bytes };
}

export function pageReply({ rows, total, id }: Page, resp: 2 | 3): Reply {
  const reply = new RowsReply(resp);
  for (const row of rows) runToEnd(reply.add(row));
  return array([reply.finish(total), integer(id)]);
}

function replyOf(text: string | null): Reply {
  if (text === null) return NIL;
  const bytes = smallBytes(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return bulk(bytes);
}

/** Encodes rows as they arrive. */
export class RowsReply {
  /** About the size of what has been added. */
  bytes = 0;
  readonly #resp: 2 | 3;
  readonly #rows: Items;

  constructor(resp: 2 | 3) {
    this.#resp = resp;
    this.#rows = new Items(resp);
  }

  *add(fields: readonly OutputField[]): Steps {
    const items: Reply[] = [];
    const bytesBefore = this.bytes;
    this.bytes += ROW_BYTES;
    for (const [name, value] of fields) {
      const isText = typeof value === "string" || value === null;
      items.push(replyOf(name), isText ? replyOf(value) : yield* this.#listOf(value));
      this.bytes += name.length + sizeOf(isText ? value : null);
    }
    this.#rows.push(this.#resp === 2 ? array(items) : resp3Row(array(items)), this.bytes - bytesBefore);
  }

  *#listOf(texts: Iterable<string | null>): Steps<Reply> {
    const items = new Items(this.#resp);
    let pausedAt = this.bytes;
    for (const text of texts) {
      items.push(replyOf(text));
      this.bytes += sizeOf(text);
      if (this.bytes - pausedAt < STEP_BYTES) continue;
      pausedAt = this.bytes;
      yield;
    }
    return items.finish();
  }

  finish(total: number): Reply {
    if (this.#resp === 3) return resp3Envelope(this.#rows.finish(), total);
    this.#rows.unshift(integer(total));
    return this.#rows.finish();
  }
}
