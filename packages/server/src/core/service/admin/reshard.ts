import { ALL_SLOTS, groupId, latin1, SLOT_COUNT } from "../../base/index.ts";
import {
  AsyncReply,
  array,
  type ErrorReply,
  err,
  integer,
  type NodeHandlers,
  OK,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { ReshardOrder, SlotMove } from "../../replication/cluster/index.ts";
import { collectSlotStats, type StatsBySlot } from "../keyspace/index.ts";
import { rebalanceReplicas } from "./rebalance-replicas.ts";

/** A move could not keep to a much lower rate, because it copies at least one chunk of about 1 MiB every 30 s. */
const BYTES_PER_SECOND_MIN = 64 * 1024;

const NOT_A_NUMBER = err("value is not an integer or out of range");
const RATE_TOO_LOW = err(`the rate must be at least ${BYTES_PER_SECOND_MIN} bytes per second`);

interface Options {
  bytesPerSecond: number | undefined;
  isDryRun: boolean;
}

function numberOf(bytes: Uint8Array | undefined): number | undefined {
  const text = bytes !== undefined && bytes.length <= 15 ? latin1(bytes) : "";
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

function parseOptions(args: readonly Uint8Array[]): Options | ErrorReply {
  const options: Options = { bytesPerSecond: undefined, isDryRun: false };
  for (let at = 0; at < args.length; at += 1) {
    const name = word(args[at] as Uint8Array);
    if (name === "dryrun") options.isDryRun = true;
    else if (name === "rate" && at + 1 < args.length) {
      at += 1;
      options.bytesPerSecond = numberOf(args[at]);
      if (options.bytesPerSecond === undefined) return NOT_A_NUMBER;
      if (options.bytesPerSecond < BYTES_PER_SECOND_MIN) return RATE_TOO_LOW;
    } else return SYNTAX_ERROR;
  }
  return options;
}

const movesReply = (moves: readonly SlotMove[]): Reply =>
  array(moves.map(({ from, to, source, destination }) => array([from, to, source, destination].map(integer))));

function start(node: NodeApi, order: ReshardOrder, rest: readonly Uint8Array[]): Reply | AsyncReply {
  const options = parseOptions(rest);
  if ("type" in options) return options;
  const asyncReply = new AsyncReply();
  submit(node, order, options, asyncReply);
  return asyncReply;
}

function submit(node: NodeApi, order: ReshardOrder, options: Options, asyncReply: AsyncReply): void {
  node.reshard({ order, ...options }, (reply, moves) => asyncReply.complete(reply === OK ? movesReply(moves) : reply));
}

/**
 * The measures that a rebalance can even out between shards. A measure is ignored while its total for the whole cluster
 * is below `totalMin`, because the differences between slots are then mostly noise.
 */
const MEASURES = {
  bytes: { field: "diskBytes", totalMin: 1024 * 1024 },
  load: { field: "commandsPerMinute", totalMin: 600 },
} as const;
type Measure = (typeof MEASURES)[keyof typeof MEASURES];
/**
 * A base weight that is spread evenly over all slots, because an empty slot may get keys later. For comparison, each
 * measure has a total weight of 1.
 */
const EVEN_WEIGHT = 0.05;

/** The weight of a slot is its part of the base weight, plus its share of each measure. */
function weightsOf(slots: StatsBySlot, measures: readonly Measure[]): Float64Array {
  const weights = new Float64Array(SLOT_COUNT).fill(EVEN_WEIGHT / SLOT_COUNT);
  for (const { field, totalMin } of measures) {
    const total = slots.reduce((sum, [, stats]) => sum + stats[field], 0);
    if (total >= totalMin) for (const [slot, stats] of slots) (weights[slot] as number) += stats[field] / total;
  }
  return weights;
}

function rebalance(node: NodeApi, args: readonly Uint8Array[]): Reply | AsyncReply {
  const [first, by] = args.slice(0, 2).map(word);
  if (first === "replicas") return rebalanceReplicas(node, args.slice(1));
  const hasMeasure = first === "by" && (by === "bytes" || by === "load");
  const options = parseOptions(args.slice(hasMeasure ? 2 : 0));
  if ("type" in options) return options;
  const measures = hasMeasure ? [MEASURES[by]] : Object.values(MEASURES);
  const asyncReply = new AsyncReply();
  collectSlotStats(node, false, ALL_SLOTS, (slots) => {
    if ("type" in slots) asyncReply.complete(slots);
    else submit(node, { kind: "rebalance", weights: weightsOf(slots, measures) }, options, asyncReply);
  });
  return asyncReply;
}

/** The commands that move slots between shards, which `sherd cluster` sends. The slots then move in the background. */
export const reshardHandlers = (node: NodeApi): NodeHandlers<unknown> => ({
  "cluster|cancel-reshard": () => {
    const asyncReply = new AsyncReply();
    node.cancelReshard((reply) => asyncReply.complete(reply));
    return asyncReply;
  },
  "cluster|move-slots": (args) => {
    const [from, to, group] = args.slice(0, 3).map(numberOf);
    if (from === undefined || to === undefined || group === undefined || group >= 2 ** 32) return NOT_A_NUMBER;
    return start(node, { kind: "range", range: { from, to }, to: groupId(group) }, args.slice(3));
  },
  "cluster|rebalance": (args) => rebalance(node, args),
  "cluster|reshard": ([shards, ...rest]) => {
    const count = numberOf(shards);
    return count === undefined ? NOT_A_NUMBER : start(node, { kind: "shards", count }, rest);
  },
});
