import { EMPTY_BYTES, inRanges, repeat, type Slot, type Steps } from "../../../../base/index.ts";
import {
  box,
  circle,
  type Position,
  polygon,
  positionOfScore,
  rangesCovering,
  type Shape,
} from "../../../../geo/index.ts";
import { ElementBatch, type Tree } from "../../../../storage/btree/index.ts";
import { err, quoted } from "../../machinery/replies/errors.ts";
import { array, bulk, integer } from "../../machinery/replies/replies.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { stepElementsOf } from "../../machinery/runtime/steps.ts";
import type { CommandContext, Reply } from "../../types.ts";
import { chargeForCopy, chargeOrAbort } from "../collections/budget.ts";
import { storeByScore } from "../collections/large/store.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { SCORE_KEY_BYTES, scoreKey, scoreOfKey } from "../sorted-sets/score.ts";
import { SortedSet } from "../sorted-sets/sorted-set.ts";
import { distanceReply, positionReply } from "./notation.ts";
import type { Area, Query } from "./query.ts";

/** The work of computing a shape's cells, and of adding one vertex to a polygon's centroid. */
const SHAPE_WORK_BYTES = 4_096;
const VERTEX_WORK_BYTES = 512;
/** For the length of a step, this much work counts as one element. */
const ELEMENT_WORK_BYTES = 1_024;

function centerOf(set: SortedSet, { position, member }: Query): Position {
  if (member === undefined) return position as Position;
  const score = set.scoreOf(member);
  if (score === undefined) throw new ReplyError(err(`member ${quoted(member)} does not exist`));
  return positionOfScore(score);
}

function shapeOf(context: CommandContext, set: SortedSet, query: Query): Shape {
  const area = query.area as Area;
  chargeOrAbort(context, SHAPE_WORK_BYTES + (area.type === "polygon" ? area.vertices.length * VERTEX_WORK_BYTES : 0));
  if (area.type === "polygon") return polygon(area.vertices);
  const center = centerOf(set, query);
  return area.type === "circle" ? circle(center, area.radius) : box(center, area.width, area.height);
}

/**
 * Adds the members within the shape to `found`. The key of each is its distance, which is negated for a descending
 * order, and its value is its score.
 */
function* collect(context: CommandContext, tree: Tree, shape: Shape, query: Query, found: ElementBatch): Steps {
  const countMax = query.takesAny ? query.count : Number.POSITIVE_INFINITY;
  const distanceKey = new Uint8Array(SCORE_KEY_BYTES);
  const examine = (end: number): boolean => {
    const { key } = tree;
    const score = scoreOfKey(key);
    if (score >= end) return false;
    chargeOrAbort(context, shape.workBytes);
    const distance = shape.distanceTo(positionOfScore(score));
    if (distance === undefined) return true;
    const member = tree.name;
    chargeForCopy(context, 2 * SCORE_KEY_BYTES + member.length);
    found.add(scoreKey(query.direction < 0 ? -distance : distance, distanceKey), member, key);
    return found.count !== countMax;
  };
  // A polygon with many vertices takes longer for each member.
  const stepElements = stepElementsOf(context, shape.workBytes / ELEMENT_WORK_BYTES);
  for (const { from, to } of rangesCovering(shape)) {
    tree.seek(scoreKey(from), EMPTY_BYTES);
    if (tree.moveToElement()) yield* repeat(stepElements, () => examine(to) && tree.next());
    if (found.count === countMax) return;
  }
}

const distanceAt = (found: ElementBatch, at: number, { unit }: Query): number =>
  Math.abs(scoreOfKey(found.keyOf(at))) / unit;

function describe(found: ElementBatch, at: number, query: Query): Reply {
  // The copy keeps a short reply from holding the memory of a large search.
  const parts = [bulk(found.nameOf(at).slice())];
  const score = scoreOfKey(found.valueOf(at));
  if (query.withDistance) parts.push(distanceReply(distanceAt(found, at, query)));
  if (query.withScore) parts.push(scoreReply(Math.trunc(score)));
  if (query.withPosition) parts.push(positionReply(positionOfScore(score)));
  return parts.length === 1 ? (parts[0] as Reply) : array(parts);
}

const scoreReply = (score: number): Reply =>
  Number.isSafeInteger(score) ? integer(score) : { type: "integer", value: BigInt(score) };

/** Runs a search, and returns or stores the members that it finds. */
export function* search(context: CommandContext, slot: Slot, query: Query): Steps<Reply> {
  const stepElements = stepElementsOf(context);
  const set = SortedSet.find(context, slot, query.source);
  const found = new ElementBatch(SCORE_KEY_BYTES, 8, SCORE_KEY_BYTES);
  if (set !== undefined) yield* collect(context, set.tree, shapeOf(context, set, query), query, found);
  const order = (query.direction === 0 ? found.insertionOrder() : yield* found.sortedInSteps(stepElements)).subarray(
    0,
    query.count,
  );
  if (query.target === undefined) {
    const items = new ReplyItems(context);
    yield* inRanges(order.length, stepElements, (from, to) => {
      for (const at of order.subarray(from, to)) items.add(describe(found, at, query));
    });
    return array(items.items);
  }
  const members = new ElementBatch(SCORE_KEY_BYTES, order.length);
  yield* inRanges(order.length, stepElements, (from, to) => {
    for (const at of order.subarray(from, to))
      members.add(query.storesDistances ? scoreKey(distanceAt(found, at, query)) : found.valueOf(at), found.nameOf(at));
  });
  return yield* storeByScore(context, slot, query.target, members);
}
