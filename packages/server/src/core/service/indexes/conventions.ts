/** What clients that were written for valkey-search expect of the FT commands. */

import { latin1, latin1Bytes } from "../../base/index.ts";
import { array, type Reply } from "../../execution/commands/index.ts";

/** KNN ends a query, apart from a few attributes. */
const KNN_BYTES_MAX = 8_192;
const KNN = /=>\s*\[\s*KNN\s+\S+\s+@\S+\s+\$/i;
const DIALECT_2 = [latin1Bytes("DIALECT"), latin1Bytes("2")];

/**
 * Adds the default dialect to the arguments of FT.SEARCH or FT.AGGREGATE, so that all shards use the same. A query with
 * KNN is valid only in dialect 2, and so gets that. The client's own option comes later, and prevails.
 */
export function withDefaultDialect(args: readonly Uint8Array[], dialect: number): readonly Uint8Array[] {
  const query = args[1] as Uint8Array;
  const isSecond = dialect === 2 || (args.length > 2 && KNN.test(latin1(query.subarray(-KNN_BYTES_MAX))));
  return isSecond ? args.toSpliced(2, 0, ...DIALECT_2) : args;
}

/**
 * Returns the protocol whose forms the replies have. valkey-glide speaks RESP3, but accepts only the arrays of RESP2,
 * which valkey-search sends in both.
 */
export const replyFormOf = ({ resp, libraryName }: { readonly resp: 2 | 3; readonly libraryName: string }): 2 | 3 =>
  resp === 3 && !/glide/i.test(libraryName) ? 3 : 2;

/** Replaces each map by an array of its keys and values, as RESP2 does. */
export function withoutMaps(reply: Reply): Reply {
  if (reply.type === "map") return array(reply.entries.flat().map(withoutMaps));
  return reply.type === "array" ? array(reply.items.map(withoutMaps)) : reply;
}
