import { type ByteReader, concatBytes, type GroupId, type ReplicaId, utf8, utf8Bytes } from "../../base/index.ts";
import type { RowPosition } from "../../execution/state-machine/index.ts";
import { type Check, isCount, isText, listOf, objectWith, optional } from "../cluster/index.ts";
import { MessageTag } from "./tags.ts";

/** What one replica has found in a range. */
export interface RangeDigest {
  readonly hash: number;
  readonly rows: number;
  /** Where the next range begins. */
  readonly end: RowPosition;
  /** `checksum` if a row fails its checksum, and `unreadable` if the engine could not return all rows. */
  readonly corruption?: "checksum" | "unreadable" | undefined;
  /** The hash of each row. Only a recheck has them. */
  readonly rowHashes?: readonly number[] | undefined;
  /** The checksum of the log since the replicas were last equal. Only a recheck has it, if the history reaches that far. */
  readonly historyChecksum?: number | undefined;
}

/** The leader's requests to a replica. They may be lost or repeated. */
export type ComparisonRequest =
  /** Hash the range that the entry at `index` has named. */
  | { readonly kind: "hash"; readonly index: number; readonly isUrgent: boolean }
  /** Save the rows with these hashes in the file for this time. */
  | { readonly kind: "save"; readonly rowHashes: readonly number[]; readonly atMs: number }
  | { readonly kind: "discard" };

export type ComparisonAnswer =
  | { readonly kind: "working" }
  /** The replica does not have the pinned rows. */
  | { readonly kind: "lost" }
  | ({ readonly kind: "hashed" } & RangeDigest)
  | { readonly kind: "saved"; readonly rows: readonly string[] };

export interface ComparisonMessage<Body = ComparisonRequest | ComparisonAnswer> {
  readonly group: GroupId;
  /** The replica that is asked, or that answers. */
  readonly replica: ReplicaId;
  /** The id of the `ComparedRange`. */
  readonly id: number;
  readonly body: Body;
}

const BODIES: Readonly<Record<ComparisonMessage["body"]["kind"], Check>> = {
  hash: objectWith({ index: isCount }),
  save: objectWith({ rowHashes: listOf(isCount), atMs: isCount }),
  discard: objectWith({}),
  working: objectWith({}),
  lost: objectWith({}),
  hashed: objectWith({
    hash: isCount,
    rows: isCount,
    end: isText,
    rowHashes: optional(listOf(isCount)),
    historyChecksum: optional(isCount),
  }),
  saved: objectWith({ rows: listOf(isText) }),
};

const hasHeader = objectWith({
  group: isCount,
  replica: isCount,
  id: isCount,
  body: objectWith({ kind: (kind) => typeof kind === "string" && Object.hasOwn(BODIES, kind) }),
});

export const encodeComparison = (message: ComparisonMessage): Uint8Array =>
  concatBytes([Uint8Array.of(MessageTag.comparison), utf8Bytes(JSON.stringify(message))]);

export function decodeComparison(input: ByteReader): ComparisonMessage {
  const message = JSON.parse(utf8(input.take(input.remaining))) as ComparisonMessage;
  if (hasHeader(message) && BODIES[message.body.kind](message.body)) return message;
  throw new RangeError("a message of the comparison of replicas has invalid fields");
}
