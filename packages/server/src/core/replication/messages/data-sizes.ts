import { concatBytes, type GroupId, type SlotRange, utf8Bytes } from "../../base/index.ts";
import { BUCKETS, type EvictionReport } from "../../execution/state-machine/index.ts";
import { fromJson, isCount, listOf, objectWith, optional } from "../cluster/index.ts";
import { MessageTag } from "./tags.ts";

/** What a shard's leader reports to all nodes about the size of the shard's data. */
export interface ShardSize {
  readonly group: GroupId;
  readonly term: number;
  /** These three fields are those of `MeasuredSize`. */
  readonly bytes: number;
  readonly certainBytes: number;
  readonly isCounted: boolean;
  /** The slots that the size covers. A slot's epoch increases with each move. */
  readonly slots: readonly (SlotRange & { readonly epoch: number })[];
  readonly eviction?: EvictionReport | undefined;
  /** Under a policy that evicts: whether the leader refuses writes that add data. */
  readonly isFull?: boolean | undefined;
}

const isFlag = (value: unknown): boolean => typeof value === "boolean";
const isBucket = (pair: unknown): boolean =>
  Array.isArray(pair) && isCount(pair[0]) && pair[0] < BUCKETS && isCount(pair[1]);
const isHistogram = objectWith({
  policy: (value) => typeof value === "string",
  isComplete: isFlag,
  buckets: listOf(isBucket),
});

const areSizes = listOf(
  objectWith({
    group: isCount,
    term: isCount,
    bytes: isCount,
    certainBytes: isCount,
    isCounted: isFlag,
    eviction: optional(objectWith({ hasEvictableKeys: isFlag, histogram: optional(isHistogram) })),
    isFull: optional(isFlag),
    slots: listOf(objectWith({ from: isCount, to: isCount, epoch: isCount })),
  }),
);

export const encodeDataSizes = (sizes: readonly ShardSize[]): Uint8Array =>
  concatBytes([Uint8Array.of(MessageTag.dataSizes), utf8Bytes(JSON.stringify(sizes))]);

export function decodeDataSizes(bytes: Uint8Array): readonly ShardSize[] {
  const plain = fromJson(bytes);
  if (!areSizes(plain)) throw new RangeError("invalid sizes of shards");
  return plain as ShardSize[];
}
