/** What clients that were written for valkey-search expect of the FT commands. */

import { EMPTY_BYTES, latin1, latin1Bytes } from "../../base/index.ts";
import { array, type Reply } from "../../execution/commands/index.ts";

/** KNN ends a query, apart from a few attributes. */
const KNN_BYTES_MAX = 8_192;
const KNN = /=>\s*\[\s*KNN\s+\S+\s+@\S+\s+\$/i;
const DISTANCE_NAME = /^__.+_score$/;
const DISTANCE_NAME_BYTES_MAX = 2_048;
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

/** valkey-search ignores an alias of a distance in RETURN. Haystack sends one, and then reads the distance by its own name. */
export function withoutDistanceAlias(args: readonly Uint8Array[]): readonly Uint8Array[] {
  const wordAt = (at: number): string => latin1(args[at]?.subarray(0, DISTANCE_NAME_BYTES_MAX) ?? EMPTY_BYTES);
  const from = args.findIndex((_, at) => at > 1 && wordAt(at).toUpperCase() === "RETURN");
  const to = from < 0 ? 0 : Math.min(args.length, from + 2 + Number(wordAt(from + 1)));
  for (let at = from + 2; at + 2 < to; at += 1)
    if (DISTANCE_NAME.test(wordAt(at)) && wordAt(at + 1).toUpperCase() === "AS")
      return args.with(at + 2, args[at] as Uint8Array);
  return args;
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
