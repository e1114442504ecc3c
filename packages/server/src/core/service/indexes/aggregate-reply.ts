/** The replies of FT.AGGREGATE and FT.CURSOR READ, in the forms of Redis Stack. */

import type { OutputField } from "../../aggregation/index.ts";
import { smallBytes } from "../../base/index.ts";
import { array, bulk, integer, NIL, type Reply } from "../../execution/commands/index.ts";
import { Items, resp3Envelope, resp3Row } from "./search-reply.ts";

function replyOf(value: OutputField[1]): Reply {
  if (typeof value !== "string") return value === null ? NIL : array(value.map((item) => replyOf(item)));
  const bytes = smallBytes(value.length);
  for (let at = 0; at < value.length; at += 1) bytes[at] = value.charCodeAt(at);
  return bulk(bytes);
}

/** Encodes rows as they arrive. */
export class RowsReply {
  readonly #resp: 2 | 3;
  readonly #rows: Items;

  constructor(resp: 2 | 3) {
    this.#resp = resp;
    this.#rows = new Items(resp);
  }

  /** Returns about the size of the encoded row. */
  add(fields: readonly OutputField[]): number {
    const items: Reply[] = [];
    let bytes = 48;
    for (const [name, value] of fields) {
      items.push(replyOf(name), replyOf(value));
      bytes += 16 + name.length;
      if (typeof value === "string") bytes += value.length;
      else for (const item of value ?? []) bytes += 16 + (item?.length ?? 0);
    }
    this.#rows.push(this.#resp === 2 ? array(items) : resp3Row(array(items)), bytes);
    return bytes;
  }

  finish(total: number): Reply {
    if (this.#resp === 3) return resp3Envelope(this.#rows.finish(), total);
    this.#rows.unshift(integer(total));
    return this.#rows.finish();
  }
}
