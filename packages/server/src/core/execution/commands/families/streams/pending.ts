import { compareBytes, rulesAt, type Slot, type Steps } from "../../../../base/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { errorReply, quoted, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { array, bulk, bulkText, integer, replyObjectsMax } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps, stepElementsOf } from "../../machinery/runtime/steps.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { NONDETERMINISTIC_OUTPUT } from "../../machinery/spec/tips.ts";
import { type CommandContext, type CommandSpec, NIL, NIL_ARRAY, ONE_KEY, type Reply } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { forEachInSteps, mapWithPrefetch } from "../collections/for-each-with-prefetch.ts";
import { parseInteger } from "../collections/members.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { type Pending } from "./group-records.ts";
import { Group } from "./groups.ts";
import { type EntryId, idReply, parseEnd, parseStart } from "./id.ts";
import { Stream } from "./stream.ts";

type Args = readonly Uint8Array[];

export const noSuchGroup = (key: Uint8Array, group: Uint8Array): Reply =>
  errorReply("NOGROUP", `No such key '${quoted(key)}' or consumer group '${quoted(group)}'`);

/** One lookup costs about as much as scanning this many pending entries. */
const LOOKUP_COST = 16;

/** The filter of the extended form of XPENDING. */
interface PendingFilter {
  readonly idleMs: number;
  readonly from: EntryId;
  readonly to: EntryId;
  readonly count: number;
  readonly consumer: Uint8Array | undefined;
}

/** Parses the arguments of XPENDING. Returns undefined for the summary form. */
function parseFilter(args: Args): PendingFilter | undefined {
  if (args.length === 2) return undefined;
  if (args.length < 5 || args.length > 8) throw new ReplyError(SYNTAX_ERROR);
  const isIdle = word(arg(args, 2)) === "idle";
  const idleMs = isIdle ? parseInteger(arg(args, 3)) : 0;
  if (isIdle && args.length < 7) throw new ReplyError(SYNTAX_ERROR);
  const at = isIdle ? 4 : 2;
  const count = Math.max(0, parseInteger(arg(args, at + 2)));
  return { idleMs, from: parseStart(arg(args, at)), to: parseEnd(arg(args, at + 1)), count, consumer: args[at + 3] };
}

/** The summary form: the number of pending entries, their lowest and highest ID, and the count per consumer. */
function summary(context: CommandContext, group: Group): Reply {
  const { pendingCount } = group;
  if (pendingCount === 0) return array([integer(0), NIL, NIL, NIL_ARRAY]);
  const owners = new ReplyItems(context);
  mapWithPrefetch(context, group.consumers(), ({ name, number }) => {
    const count = group.pendingCountOf(number);
    if (count > 0) owners.add(array([bulk(name), bulkText(String(count))]));
  });
  const [first, last] = group.pendingBounds();
  return array([integer(pendingCount), idReply(first), idReply(last), array(owners.items)]);
}

/** A cache of consumer names by consumer number. */
export class ConsumerNames {
  readonly #group: Group;
  readonly #names: Map<number, Uint8Array> = new Map();

  constructor(group: Group) {
    this.#group = group;
  }

  of(consumer: number): Uint8Array {
    const name = this.#names.get(consumer) ?? this.#group.consumerName(consumer);
    this.#names.set(consumer, name);
    return name;
  }
}

/**
 * Limits how many pending entries are collected for a reply. Each takes at least four objects there, so `ReplyItems`
 * refuses a list that this function has cut short.
 */
export const listedMax = ({ level, replyBytesMax }: CommandContext, count: number): number =>
  rulesAt(level).boundsReplyElements ? Math.min(count, Math.floor(replyObjectsMax(replyBytesMax) / 4) + 1) : count;

function* list(context: CommandContext, group: Group, filter: PendingFilter): Steps<Reply> {
  const { nowMs } = context;
  const stepEntries = stepElementsOf(context);
  const { idleMs, from, to } = filter;
  const count = listedMax(context, filter.count);
  const found: (readonly [EntryId, Pending])[] = [];
  const take = (id: EntryId, pending: Pending): boolean => {
    if (nowMs - pending.deliveredMs >= idleMs) found.push([id, pending]);
    return found.length < count;
  };
  const consumer = filter.consumer === undefined ? undefined : group.consumer(filter.consumer);
  if (filter.consumer !== undefined && consumer === undefined) return array([]);
  if (count === 0) return array([]);
  // With IDLE, all of the consumer's entries may have to be checked. Unless the consumer owns only a small share,
  // scanning the group's pending entries is cheaper than looking each one up.
  const shouldScan =
    idleMs > 0 && consumer !== undefined && group.pendingCountOf(consumer.number) * LOOKUP_COST > group.pendingCount;
  if (consumer === undefined || shouldScan) {
    const matchesConsumer = ({ consumer: owner }: Pending): boolean =>
      consumer === undefined || owner === consumer.number;
    yield* group.eachPendingInSteps(
      from,
      stepEntries,
      (id, one) => compareBytes(id, to) <= 0 && (!matchesConsumer(one) || take(id, one)),
    );
  } else {
    const most = idleMs > 0 ? Number.POSITIVE_INFINITY : count;
    const ids = group.pendingOf(consumer.number, from, most, to);
    const prefetch = (id: EntryId): Pending => group.pending(id) as Pending;
    yield* forEachInSteps({ prefetch }, ids, stepEntries, (id) => found.length < count && take(id, prefetch(id)));
  }
  const names = new ConsumerNames(group);
  const items = new ReplyItems(context);
  // At a limit, further charges could change the command's error.
  const prefetch = ([, { consumer: owner }]: readonly [EntryId, Pending]): unknown =>
    context.charge(0) && names.of(owner);
  yield* forEachInSteps({ prefetch }, found, stepEntries, ([id, { consumer: owner, deliveredMs, deliveries }]) => {
    const idle = integer(Math.max(0, nowMs - deliveredMs));
    items.add(array([idReply(id), bulk(names.of(owner)), idle, integer(deliveries)]));
  });
  return array(items.items);
}

function* pending(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const filter = parseFilter(args);
  const stream = Stream.find(context, slot, arg(args, 0));
  const group = stream === undefined ? undefined : Group.find(stream, arg(args, 1));
  if (group === undefined) throw new ReplyError(noSuchGroup(arg(args, 0), arg(args, 1)));
  return filter === undefined ? summary(context, group) : yield* list(context, group, filter);
}

export const pendingCommands: readonly CommandSpec[] = defineCommands("stream", [
  {
    name: "xpending",
    syntax: "XPENDING key group [[IDLE min-idle-time] start end count [consumer]]",
    summary: "Summarizes the pending entries of a consumer group, or lists those in a range of IDs.",
    since: "5.0.0",
    complexity: "O(log N + M) for N pending entries and M returned entries or consumers",
    duration: "long",
    opcode: 467,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    tips: [NONDETERMINISTIC_OUTPUT],
    check: toCheck(parseFilter),
    ...alwaysInSteps(pending),
  },
]);
