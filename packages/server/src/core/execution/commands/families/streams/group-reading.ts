import { compareBytes, latin1, mapKeyOf, rulesAt, type Slot, type Steps } from "../../../../base/index.ts";
import { NO_EVENTS, NOTED, readsFirstKey } from "../../machinery/events/rules.ts";
import { longWithLargeCountOption } from "../../machinery/limits/duration.ts";
import { err, errorReply, quoted } from "../../machinery/replies/errors.ts";
import { array, integer } from "../../machinery/replies/replies.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps } from "../../machinery/runtime/steps.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, ONE_KEY, type Reply, ZERO } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { saveAll } from "../collections/collection.ts";
import { mapWithPrefetch } from "../collections/for-each-with-prefetch.ts";
import { packer } from "../collections/packer.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { streamReadFields } from "./blocking.ts";
import { claimedEntryReply, packDeleted, packEntry } from "./entry.ts";
import { type Consumer, type Pending } from "./group-records.ts";
import { Group } from "./groups.ts";
import { type EntryId, ID_MAX, nextId, parseId } from "./id.ts";
import { lagRulesOf } from "./lag.ts";
import { type ReadOptions, readOptions } from "./read-options.ts";
import { REPLY_ENTRIES_MAX, ReadReply } from "./read-reply.ts";
import { eachEntry, eachIdInSteps, eachWithPrefetch, prefetchRows, Stream } from "./stream.ts";

type Args = readonly Uint8Array[];

const onlyOfXread = (sign: string): Reply =>
  err(
    `The ${sign} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The ${sign} ID would just return an empty result set.`,
  );

const noGroup = (key: Uint8Array, group: Uint8Array): Reply =>
  errorReply(
    "NOGROUP",
    `No such key '${quoted(key)}' or consumer group '${quoted(group)}' in XREADGROUP with GROUP option`,
  );

/** A stream and the group that reads it. */
interface Source {
  readonly stream: Stream;
  readonly group: Group;
}

/** Records that an entry was delivered to the group, by updating its last delivered ID and `entries-read`. */
function advance({ stream, group }: Source, id: EntryId): void {
  if (compareBytes(id, group.lastId) <= 0) return;
  group.read = lagRulesOf(stream).entriesReadAfter(stream, group, id);
  group.lastId = id;
}

/** One call with CLAIM adds at most this many pending entries to time indexes, and examines at most as many. */
const CLAIM_ENTRIES_MAX = 10_000;

/** The state of one XREADGROUP call. */
class GroupReader {
  readonly #options: ReadOptions;
  readonly #nowMs: number;
  readonly readReply: ReadReply = new ReadReply();
  #leftToIndex: number = CLAIM_ENTRIES_MAX;
  #leftToExamine: number = CLAIM_ENTRIES_MAX;

  constructor(options: ReadOptions, nowMs: number) {
    this.#options = options;
    this.#nowMs = nowMs;
  }

  /**
   * Reads one stream. If `id` is undefined (`>`), delivers new entries, and otherwise the pending entries after `id`.
   */
  read(key: Uint8Array, source: Source, id: EntryId | undefined): void {
    const { stream, group } = source;
    const { group: asked, isNoAck, count, claimIdleMs } = this.#options;
    const name = (asked as NonNullable<ReadOptions["group"]>).consumer;
    const consumer = group.consumer(name) ?? group.createConsumer(stream, name, this.#nowMs);
    if (id === undefined && claimIdleMs !== undefined) return this.#readWithClaim(key, source, consumer, claimIdleMs);
    packer.begin(stream.collection.context);
    const entries =
      id === undefined
        ? this.#deliverNew(source, consumer, count, () => packEntry(stream.entries, this.readReply))
        : this.#deliverPending(source, consumer, id);
    // An empty history is included in the reply, because it tells the consumer that it has no pending entries.
    if (entries > 0 || (id !== undefined && !this.readReply.isFull))
      this.readReply.add(key, packer.items("array", entries));
    const isActive = id === undefined && entries > 0 && !isNoAck;
    group.saveConsumer({ ...consumer, seenMs: this.#nowMs, activeMs: isActive ? this.#nowMs : consumer.activeMs });
  }

  /** Delivers idle pending entries, and then new ones. Each has its idle time and its number of earlier deliveries. */
  #readWithClaim(key: Uint8Array, source: Source, consumer: Consumer, idleMsMin: number): void {
    const { stream, group } = source;
    const nowMs = this.#nowMs;
    const countMax = Math.min(this.#options.count || REPLY_ENTRIES_MAX, REPLY_ENTRIES_MAX);
    const found = new ReplyItems(stream.collection.context);
    const append = (idleMs: number, deliveries: number): boolean => {
      const reply = claimedEntryReply(stream.entries, idleMs, deliveries, this.readReply);
      if (reply !== undefined) found.add(reply);
      return reply !== undefined;
    };
    const claim = (id: EntryId): void => {
      if (this.readReply.isFull) return;
      const before = group.pending(id) as Pending;
      stream.seek(id);
      if (!append(Math.max(0, nowMs - before.deliveredMs), before.deliveries)) return;
      group.setPending(
        id,
        { consumer: consumer.number, deliveredMs: nowMs, deliveries: before.deliveries + 1 },
        before,
      );
    };
    eachWithPrefetch(this.#findIdle(source, idleMsMin, countMax), claim, (id) => {
      group.prefetchPending(id, consumer.number);
      group.prefetchPending(id, group.pending(id)?.consumer);
    });
    const claimed = found.items.length;
    const added = claimed < countMax ? this.#deliverNew(source, consumer, countMax - claimed, () => append(0, 0)) : 0;
    if (claimed + added > 0) this.readReply.add(key, array(found.items));
    const isActive = claimed > 0 || (added > 0 && !this.#options.isNoAck);
    group.saveConsumer({ ...consumer, seenMs: nowMs, activeMs: isActive ? nowMs : consumer.activeMs });
  }

  /**
   * Returns the entries to claim, longest idle first. As in Redis, a deleted entry is skipped and stays pending. It
   * leaves the time index, so that it is not examined again and wakes no blocked client.
   */
  #findIdle({ stream, group }: Source, idleMsMin: number, countMax: number): EntryId[] {
    this.#leftToIndex -= group.extendTimeIndex(this.#leftToIndex);
    const ids: EntryId[] = [];
    const examine = (id: EntryId): void => {
      if (ids.length === countMax) return;
      this.#leftToExamine -= 1;
      if (stream.seek(id)) ids.push(id);
      else group.removeFromTimeIndex(id, group.pending(id) as Pending);
    };
    // The steps double, so that a long run of deleted entries causes few restarts after cache misses.
    for (let step = countMax; ids.length < countMax; step *= 2) {
      const count = Math.min(step, this.#leftToExamine, group.idleCount(idleMsMin, this.#nowMs) - ids.length);
      if (count === 0) break;
      eachWithPrefetch(group.longestIdle(ids.length, count), examine, (id) => {
        if (!stream.seek(id)) group.prefetchPending(id, undefined);
      });
    }
    return ids;
  }

  /**
   * Delivers up to `count` new entries (0: any number) and returns their number. They become pending, unless NOACK is
   * given. `append` adds the entry at the cursor to the reply, and returns false if it does not fit.
   */
  #deliverNew(source: Source, { number }: Consumer, count: number, append: () => boolean): number {
    const { stream, group } = source;
    const { entries } = stream;
    const ids: EntryId[] = [];
    const from = nextId(group.lastId);
    if (from === undefined) return 0;
    eachEntry(entries, from, ID_MAX, false, () => {
      if (!append()) return false;
      return ids.push(entries.key.slice()) !== count;
    });
    const { isNoAck } = this.#options;
    const deliver = (id: EntryId): void => {
      advance(source, id);
      // After XGROUP SETID, the entry may already be pending for another consumer.
      if (!isNoAck)
        group.setPending(id, { consumer: number, deliveredMs: this.#nowMs, deliveries: 1 }, group.pending(id));
    };
    mapWithPrefetch(stream.context, ids, deliver, (id) => {
      if (isNoAck) return;
      group.prefetchPending(id, number);
      group.prefetchPending(id, group.pending(id)?.consumer);
    });
    if (ids.length > 0) group.save();
    return ids.length;
  }

  /** Appends the consumer's pending entries to the reply and returns their number. A deleted entry has only its ID. */
  #deliverPending({ stream, group }: Source, { number }: Consumer, after: EntryId): number {
    let entries = 0;
    const from = nextId(after);
    const { count } = this.#options;
    const most = count === 0 ? REPLY_ENTRIES_MAX : Math.min(count, REPLY_ENTRIES_MAX);
    const ids = from === undefined ? [] : group.pendingOf(number, from, most);
    const step = (id: EntryId): void => {
      if (this.readReply.isFull) return;
      const exists = stream.seek(id);
      if (!(exists ? packEntry(stream.entries, this.readReply) : packDeleted(id, this.readReply))) return;
      entries += 1;
      const pending = group.pending(id);
      if (!exists || pending === undefined) return;
      group.setPending(id, { ...pending, deliveredMs: this.#nowMs, deliveries: pending.deliveries + 1 }, pending);
    };
    eachWithPrefetch(ids, step, (id) => {
      group.prefetchPending(id, undefined);
      stream.seek(id);
    });
    return entries;
  }
}

function readGroup(context: CommandContext, slot: Slot, args: Args): Reply {
  const options = readOptions(args, true);
  const { keys, ids: texts } = options;
  const { name } = options.group as NonNullable<ReadOptions["group"]>;
  prefetchRows(context, slot, keys);
  /** The opened streams by key, because the command may name a key twice. */
  const sources = new Map<string, Source>();
  const ids = mapWithPrefetch(context, keys, (key, at) => {
    const known = sources.get(mapKeyOf(latin1(key)));
    const stream = known?.stream ?? Stream.find(context, slot, key);
    const group = known?.group ?? (stream === undefined ? undefined : Group.find(stream, name));
    if (stream === undefined || group === undefined) throw new ReplyError(noGroup(key, name));
    sources.set(mapKeyOf(latin1(key)), known ?? { stream, group });
    const sign = arg(texts, at).length === 1 ? latin1(arg(texts, at)) : "";
    if (sign === "$" || (sign === "+" && rulesAt(context.level).readsLastStreamEntry))
      throw new ReplyError(onlyOfXread(sign));
    const id = sign === ">" ? ID_MAX : parseId(arg(texts, at));
    // Redis treats the highest ID like `>`.
    return compareBytes(id, ID_MAX) === 0 ? undefined : id;
  });
  const reader = new GroupReader(options, context.nowMs);
  const begun = new Set<Source>();
  const sourceOf = (key: Uint8Array): Source => sources.get(mapKeyOf(latin1(key))) as Source;
  const read = (key: Uint8Array, at: number): void => {
    const source = sourceOf(key);
    begun.add(source);
    reader.read(key, source, ids[at]);
  };
  // A cache miss can leave a stream half changed, so one that is named twice is not read again.
  mapWithPrefetch(context, keys, read, (key, at) => (begun.has(sourceOf(key)) ? undefined : read(key, at)));
  saveAll(Array.from(sources.values(), ({ stream }) => stream.storeMetadata()));
  return reader.readReply.reply;
}

function* acknowledge(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const stream = Stream.find(context, slot, arg(args, 0));
  const group = stream === undefined ? undefined : Group.find(stream, arg(args, 1));
  if (stream === undefined || group === undefined) return ZERO;
  let acknowledged = 0;
  const step = (id: EntryId): void => {
    const pending = group.pending(id);
    if (pending === undefined) return;
    group.removePending(id, pending);
    acknowledged += 1;
  };
  const ids = args.slice(2).map((text) => parseId(text));
  yield* eachIdInSteps(stream, ids, step, (id) => group.prefetchPending(id, group.pending(id)?.consumer));
  if (acknowledged > 0) stream.save();
  return integer(acknowledged);
}

export const groupReadingCommands: readonly CommandSpec[] = defineCommands("stream", [
  {
    name: "xreadgroup",
    syntax:
      "XREADGROUP GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK] " +
      "STREAMS key [key ...] id [id ...]",
    summary:
      "With the ID >, delivers new entries to a consumer. With any other ID, returns the consumer's pending " +
      "entries after that ID. With NOACK, the entries need no XACK. CLAIM first takes over idle pending entries.",
    since: "5.0.0",
    complexity: "O(M log N) to return M of N entries",
    duration: longWithLargeCountOption(3, "long"),
    opcode: 460,
    level: 2,
    arity: -7,
    flags: ["write", "blocking"],
    keyUses: ["RO access"],
    replies: ["mapOrPairs", "nilArray"],
    events: NOTED,
    ...streamReadFields(true),
    run: readGroup,
  },
  {
    name: "xack",
    syntax: "XACK key group id [id ...]",
    summary: "Acknowledges entries for a consumer group and returns how many of them were pending.",
    since: "5.0.0",
    complexity: "O(M log N) for M IDs and N pending entries",
    duration: "short",
    opcode: 461,
    level: 2,
    arity: -4,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["integer"],
    events: readsFirstKey(NO_EVENTS),
    ...alwaysInSteps(acknowledge),
  },
]);
