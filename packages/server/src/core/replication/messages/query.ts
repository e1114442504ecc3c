import { type ByteReader, ByteWriter, utf8, utf8Bytes } from "../../base/index.ts";
import type { MessageTag } from "./tags.ts";

/** A query to another node, or its reply. */
export interface QueryMessage {
  /** The reply repeats the id of the query. */
  readonly id: number;
  /** Any JSON value. A reply of `null` means that the node has no answer. */
  readonly body: unknown;
}

export type QueryTag = (typeof MessageTag)["query" | "queryReply" | "clientQuery" | "clientReply"];

export function encodeQuery(tag: QueryTag, { id, body }: QueryMessage): Uint8Array {
  const json = utf8Bytes(JSON.stringify(body ?? null));
  const out = new ByteWriter(9 + json.length);
  out.u8(tag);
  out.u64(id);
  out.bytes(json);
  return out.view();
}

export const decodeQuery = (input: ByteReader): QueryMessage => ({
  id: input.u64(),
  body: JSON.parse(utf8(input.take(input.remaining))),
});
