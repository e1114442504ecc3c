import { rulesAt, runToEnd, type Slot, type Steps } from "../../../../base/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { err } from "../../machinery/replies/errors.ts";
import { array } from "../../machinery/replies/replies.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { type CommandContext, NIL, type Reply } from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { eachDrawn, eachRandom, parseInteger, randomCountMax } from "../collections/members.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { checkRandomCount, checkSampleSize } from "../collections/reply-size.ts";
import { headerBytesOf } from "./hash-field.ts";
import { Hash } from "./hash-slow-path.ts";

type Args = readonly Uint8Array[];

const OUT_OF_RANGE = err("value is out of range");

/** The number of random draws per requested field, after which sampling falls back to a scan. */
const TRIES = 10;

interface RandomOptions {
  readonly count: number | undefined;
  readonly withValues: boolean;
}

/** Parses the options of HRANDFIELD. */
export function randomOptions(args: Args): RandomOptions {
  if (args.length === 1) return { count: undefined, withValues: false };
  const count = parseInteger(arg(args, 1));
  if (args.length > 3 || (args.length === 3 && word(arg(args, 2)) !== "withvalues")) throwSyntaxError();
  const withValues = args.length === 3;
  if (withValues && Math.abs(count) >= Number.MAX_SAFE_INTEGER) throw new ReplyError(OUT_OF_RANGE);
  return { count, withValues };
}

function checkSize(hash: Hash, count: number, withValues: boolean): void {
  if (!rulesAt(hash.context.level).refusesLargeRepliesEarly) return;
  // Expired fields can shorten the reply. With a negative count, they do so only if no other field is left.
  if (hash.mayHaveExpiredFields && (count >= 0 || hash.isFullyExpired)) return;
  const { tree } = hash;
  const valueBytes = (): number => tree.valueLength - headerBytesOf(tree.valuePrefix[0], hash.mayHaveOrdinals);
  checkSampleSize(hash, count, withValues ? valueBytes : undefined);
}

export function* randomFields(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const { count, withValues } = randomOptions(args);
  checkRandomCount(context, args[1]);
  const hash = Hash.find(context, slot, arg(args, 0));
  if (hash !== undefined && count !== undefined) checkSize(hash, count, withValues);
  const found = new ReplyItems(context);
  const visit = (): void => {
    found.bulk((hash as Hash).tree.name);
    if (withValues) found.bulk((hash as Hash).fieldValue);
  };
  if (hash?.isOrdered === true && (count ?? 1) >= hash.tree.count) {
    hash.eachField(() => {
      if (hash.isLive) visit();
    });
  } else if (hash?.mayHaveExpiredFields === true) {
    // The time moves on during a pause, so the expiry of fields must be checked in one piece.
    runToEnd(eachRandomLive(hash, count ?? 1, visit));
  } else if (hash !== undefined) yield* eachRandom(hash, hash.tree, count ?? 1, visit);
  if (count === undefined) return found.items[0] ?? NIL;
  return withValues ? { type: "pairs", entries: found.pairs } : array(found.items);
}

/**
 * Like `eachRandom`, for a hash with expired fields. It uses rejection sampling, and falls back to scanning for live
 * fields only if nearly all fields have expired or the count is at least the number of fields.
 */
function* eachRandomLive(hash: Hash, count: number, visit: () => void): Steps {
  const { tree, context } = hash;
  const draw = (below: number): number => Math.floor(context.pages.random() * below);
  const given = new Set<number>();
  const isDistinct = count >= 0;
  let left = Math.min(Math.abs(count), randomCountMax(context));
  const step = (index: number): void => {
    if (isDistinct && given.has(index)) return;
    tree.seekAt(index);
    if (!hash.isLive) return;
    given.add(index);
    visit();
    left -= 1;
  };
  const scansAtOnce = left >= tree.count && (isDistinct || rulesAt(context.level).refusesLargeRepliesEarly);
  for (let tries = scansAtOnce ? 0 : left * TRIES; left > 0 && tries > 0; ) {
    // A draw yields at most one field, so all of these draws are needed.
    const draws = Math.min(left, tries);
    tries -= draws;
    yield* eachDrawn(tree, draws, Number.POSITIVE_INFINITY, () => draw(tree.count), step);
  }
  if (left === 0) return;
  const live: number[] = [];
  let index = 0;
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    if (!(isDistinct && given.has(index)) && hash.isLive) live.push(index);
    index += 1;
  }
  if (live.length === 0) return;
  const drawLive = (): number => {
    const at = draw(live.length);
    const drawn = live[at] as number;
    if (!isDistinct) return drawn;
    const last = live.pop() as number;
    if (at < live.length) live[at] = last;
    return drawn;
  };
  yield* eachDrawn(
    tree,
    isDistinct ? Math.min(left, live.length) : left,
    Number.POSITIVE_INFINITY,
    drawLive,
    (drawn) => {
      tree.seekAt(drawn);
      visit();
    },
  );
}
