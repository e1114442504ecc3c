/* Asks a node for events, and formats them. */

import { type RespConnection, RespError, type RespValue } from "@sherd/client";
import { META_GROUP, SherdError, utf8 } from "../../core/base/index.ts";
import { errorReplyText } from "../../remote/types.ts";

/** The fields of one event in the reply of SHERD.EVENTS. */
export type Fields = Readonly<Partial<Record<string, string | number>>>;

export interface Listing {
  /** The newest event comes first. */
  readonly events: readonly Fields[];
  readonly missing: readonly string[];
  /** Set if the query had a cursor. */
  readonly cursor?: string | undefined;
}

export const HEADINGS: readonly string[] = ["TIME", "NODE", "SHARD", "KIND", "USER", "ADDRESS", "OUTCOME", "EVENT"];

/** If the node refuses, the error's cause is its reply. */
export async function askForEvents(
  connection: RespConnection,
  { count, kind, after }: { readonly count: number; readonly kind?: string | undefined; readonly after?: string },
): Promise<Listing> {
  const options = [...(kind === undefined ? [] : ["KIND", kind]), ...(after === undefined ? [] : ["AFTER", after])];
  const reply = await connection.call(["SHERD.EVENTS", "COUNT", `${count}`, ...options]);
  if (reply instanceof RespError)
    throw new SherdError("SHERD_OPERATION_FAILED", `The event log cannot be read: ${errorReplyText(reply)}.`, {
      cause: reply,
    });
  const [, items, , missing, , cursor] = reply as [
    unknown,
    RespValue[][],
    unknown,
    Uint8Array[],
    unknown?,
    Uint8Array?,
  ];
  return { events: items.map(fieldsOf), missing: missing.map(utf8), cursor: cursor && utf8(cursor) };
}

function fieldsOf(pairs: readonly RespValue[]): Fields {
  const fields: Record<string, string | number> = {};
  for (let at = 0; at < pairs.length; at += 2) {
    const [name, value] = [utf8(pairs[at] as Uint8Array), pairs[at + 1]];
    if (name === "time" || name === "since") fields[name] = new Date(Number(value)).toISOString();
    else fields[name] = value instanceof Uint8Array ? utf8(value) : Number(value);
  }
  return fields;
}

export const cellsOf = ({ time, node, kind, user, address, outcome, shard, text, count, error }: Fields): string[] => [
  ...[time, node, shard === META_GROUP ? "meta" : shard, kind, user, address, outcome].map((cell) => `${cell ?? "-"}`),
  [text, count === 1 ? "" : ` (${count} times)`, error === undefined ? "" : `: ${error}`].join(""),
];
