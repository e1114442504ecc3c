import { rulesAt } from "../../../../base/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { err, quoted, wrongForm } from "../../machinery/replies/errors.ts";
import { array, bulk, integer, mapOf, replyObjectsMax } from "../../machinery/replies/replies.ts";
import { tooManyElements } from "../../machinery/replies/reply-errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { defineCommand, helpCommand } from "../../machinery/spec/define.ts";
import { NONDETERMINISTIC_OUTPUT } from "../../machinery/spec/tips.ts";
import { type CommandSpec, type Handler, NIL, type Reply, SUBCOMMAND_KEY } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { mapWithPrefetch } from "../collections/for-each-with-prefetch.ts";
import { parseInteger } from "../collections/members.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { entryReply } from "./entry.ts";
import { noGroupOf } from "./group-commands.ts";
import { type Consumer } from "./group-records.ts";
import { Group } from "./groups.ts";
import { ID_MAX, ID_ZERO, idReply } from "./id.ts";
import { lagRulesOf } from "./lag.ts";
import { ConsumerNames, listedMax } from "./pending.ts";
import { eachEntry, Stream } from "./stream.ts";

/** The arguments, starting with the name of the subcommand. */
type Args = readonly Uint8Array[];

const NO_SUCH_KEY = err("no such key");
/** The default length limit of each list in the reply of XINFO STREAM FULL. */
const COUNT_DEFAULT = 10;
/** The number of entries per radix tree node in Redis, from which the `radix-tree-*` fields are estimated. */
const NODE_ENTRIES = 100;
/** The fewest reply objects of an entry, and of a pending entry in the lists of its group and its consumer. */
const ENTRY_OBJECTS = 5;
const PENDING_OBJECTS = 9;

type RunOnStream = (stream: Stream, args: Args, nowMs: number) => Reply;

const onStream =
  (run: RunOnStream): Handler =>
  (context, slot, args) => {
    const stream = Stream.find(context, slot, arg(args, 1));
    if (stream === undefined) throw new ReplyError(NO_SUCH_KEY);
    return run(stream, args, context.nowMs);
  };

const known = (value: number | undefined): Reply => (value === undefined ? NIL : integer(value));

const lag = (stream: Stream, group: Group): Reply => known(lagRulesOf(stream).lag(stream, group));

const groups: RunOnStream = (stream) => {
  const found = new ReplyItems(stream.collection.context);
  mapWithPrefetch(stream.context, Group.all(stream), (group) => {
    found.add(
      mapOf([
        ["name", bulk(group.name)],
        ["consumers", integer(group.consumerCount)],
        ["pending", integer(group.pendingCount)],
        ["last-delivered-id", idReply(group.lastId)],
        ["entries-read", known(group.read)],
        ["lag", lag(stream, group)],
      ]),
    );
  });
  return array(found.items);
};

const consumers: RunOnStream = (stream, args, nowMs) => {
  const group = Group.find(stream, arg(args, 2));
  if (group === undefined) throw new ReplyError(noGroupOf(arg(args, 1), arg(args, 2)));
  const found = new ReplyItems(stream.collection.context);
  mapWithPrefetch(stream.context, group.consumers(), ({ name, number, seenMs, activeMs }) => {
    found.add(
      mapOf([
        ["name", bulk(name)],
        ["pending", integer(group.pendingCountOf(number))],
        ["idle", integer(Math.max(0, nowMs - seenMs))],
        ["inactive", integer(activeMs === 0 ? -1 : Math.max(0, nowMs - activeMs))],
      ]),
    );
  });
  return array(found.items);
};

/** Returns the length limit of each list (0 for no limit), or undefined if FULL is not given. */
function fullCount(args: Args): number | undefined {
  if (args.length === 2) return undefined;
  const isFull = word(arg(args, 2)) === "full" && (args.length === 3 || args.length === 5);
  if (!isFull || (args.length === 5 && word(arg(args, 3)) !== "count"))
    throw new ReplyError(wrongForm("XINFO", quoted(arg(args, 0))));
  const count = args.length === 3 ? COUNT_DEFAULT : parseInteger(arg(args, 4));
  return count < 0 ? COUNT_DEFAULT : count;
}

function entries(stream: Stream, count: number): Reply {
  const found = new ReplyItems(stream.collection.context);
  eachEntry(stream.entries, ID_ZERO, ID_MAX, false, () => {
    found.add(entryReply(stream.entries.key, stream.entries.value));
    return found.items.length !== count;
  });
  return array(found.items);
}

function pendingOfGroup(stream: Stream, group: Group, count: number): Reply {
  const found: (readonly [id: Reply, consumer: number, deliveredMs: number, deliveries: number])[] = [];
  const most = listedMax(stream.collection.context, count === 0 ? Number.POSITIVE_INFINITY : count);
  group.eachPending(ID_ZERO, (id, { consumer, deliveredMs, deliveries }) => {
    found.push([idReply(id), consumer, deliveredMs, deliveries]);
    return found.length !== most;
  });
  const names = new ConsumerNames(group);
  const items = new ReplyItems(stream.collection.context);
  mapWithPrefetch(stream.context, found, ([id, consumer, deliveredMs, deliveries]) =>
    items.add(array([id, bulk(names.of(consumer)), integer(deliveredMs), integer(deliveries)])),
  );
  return array(items.items);
}

function fullConsumer(
  stream: Stream,
  group: Group,
  { name, number, seenMs, activeMs }: Consumer,
  count: number,
): Reply {
  const items = new ReplyItems(stream.collection.context);
  const most = listedMax(stream.collection.context, count === 0 ? Number.POSITIVE_INFINITY : count);
  mapWithPrefetch(stream.context, group.pendingOf(number, ID_ZERO, most), (id) => {
    const pending = group.pending(id);
    if (pending !== undefined)
      items.add(array([idReply(id), integer(pending.deliveredMs), integer(pending.deliveries)]));
  });
  return mapOf([
    ["name", bulk(name)],
    ["seen-time", integer(seenMs)],
    ["active-time", integer(activeMs === 0 ? -1 : activeMs)],
    ["pel-count", integer(group.pendingCountOf(number))],
    ["pending", array(items.items)],
  ]);
}

function fullGroup(stream: Stream, group: Group, count: number): Reply {
  const found = new ReplyItems(stream.collection.context);
  mapWithPrefetch(stream.context, group.consumers(), (consumer) =>
    found.add(fullConsumer(stream, group, consumer, count)),
  );
  return mapOf([
    ["name", bulk(group.name)],
    ["last-delivered-id", idReply(group.lastId)],
    ["entries-read", known(group.read)],
    ["lag", lag(stream, group)],
    ["pel-count", integer(group.pendingCount)],
    ["pending", pendingOfGroup(stream, group, count)],
    ["consumers", array(found.items)],
  ]);
}

/** Throws if the counts alone show that the reply of FULL has too many elements. Building it would take seconds. */
function checkFullSize(stream: Stream, count: number): void {
  const { context } = stream;
  const objectsMax = replyObjectsMax(context.replyBytesMax);
  const listed = (length: number): number => (count === 0 ? length : Math.min(count, length));
  const pendingObjects = (): number =>
    mapWithPrefetch(context, Group.all(stream), (group) => listed(group.pendingCount)).reduce(
      (sum, length) => sum + PENDING_OBJECTS * length,
      0,
    );
  // Each pending entry has a record in the tree of the groups, so a small tree need not be read.
  const isTooLarge =
    ENTRY_OBJECTS * listed(stream.entries.count) > objectsMax ||
    (PENDING_OBJECTS * stream.groups.count > objectsMax && pendingObjects() > objectsMax);
  if (isTooLarge) throw new ReplyError(tooManyElements(objectsMax));
}

const streamInfo: RunOnStream = (stream, args) => {
  const count = fullCount(args);
  const nodes = Math.ceil(stream.entries.count / NODE_ENTRIES);
  const { entries: tree } = stream;
  const entryAt = (index: number): Reply => (tree.seekAt(index) ? entryReply(tree.key, tree.value) : NIL);
  const summary = [
    ["length", integer(tree.count)],
    ["radix-tree-keys", integer(nodes)],
    ["radix-tree-nodes", integer(nodes + 1)],
    ["last-generated-id", idReply(stream.lastId)],
    ["max-deleted-entry-id", idReply(stream.maxDeletedId)],
    ["entries-added", integer(stream.added)],
    ["recorded-first-entry-id", idReply(stream.firstId)],
  ] as const;
  if (count === undefined) {
    return mapOf([
      ...summary,
      ["groups", integer(Group.count(stream))],
      ["first-entry", entryAt(0)],
      ["last-entry", tree.count === 0 ? NIL : entryAt(tree.count - 1)],
    ]);
  }
  if (rulesAt(stream.context.level).refusesLargeStreamInfoEarly) checkFullSize(stream, count);
  const found = new ReplyItems(stream.collection.context);
  mapWithPrefetch(stream.context, Group.all(stream), (group) => found.add(fullGroup(stream, group, count)));
  return mapOf([...summary, ["entries", entries(stream, count)], ["groups", array(found.items)]]);
};

export const infoContainer: CommandSpec = defineCommand("stream", {
  name: "xinfo",
  syntax: "XINFO subcommand [argument ...]",
  summary: "Inspects streams and consumer groups.",
  since: "5.0.0",
  arity: -2,
  flags: [],
  subcommands: [
    {
      name: "xinfo|consumers",
      syntax: "XINFO CONSUMERS key group",
      summary: "Lists the consumers of a group, with their pending counts and idle times.",
      since: "5.0.0",
      complexity: "O(M log N) for M consumers and N pending entries",
      duration: "long",
      opcode: 470,
      level: 2,
      arity: 4,
      flags: ["readonly"],
      keys: SUBCOMMAND_KEY,
      keyUses: ["RO access"],
      replies: ["array"],
      tips: [NONDETERMINISTIC_OUTPUT],
      run: onStream(consumers),
    },
    {
      name: "xinfo|groups",
      syntax: "XINFO GROUPS key",
      summary: "Lists the consumer groups of a stream, with their last delivered IDs, pending counts and lag.",
      since: "5.0.0",
      complexity: "O(M log N) for M groups and N pending entries",
      duration: "long",
      opcode: 471,
      level: 2,
      arity: 3,
      flags: ["readonly"],
      keys: SUBCOMMAND_KEY,
      keyUses: ["RO access"],
      replies: ["array"],
      run: onStream(groups),
    },
    {
      name: "xinfo|stream",
      syntax: "XINFO STREAM key [FULL [COUNT count]]",
      summary:
        "Returns a stream's length, IDs, and first and last entry. FULL returns its entries and consumer groups.",
      since: "5.0.0",
      complexity: "O(log N) for N entries; FULL: O(M log N) to return M entries, groups and consumers",
      duration: "long",
      opcode: 472,
      level: 2,
      arity: -3,
      flags: ["readonly"],
      keys: SUBCOMMAND_KEY,
      keyUses: ["RO access"],
      replies: ["map"],
      run: onStream(streamInfo),
    },
    helpCommand("xinfo", "5.0.0"),
  ],
});
