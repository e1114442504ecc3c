import {
  type PendingEntry,
  type StreamConsumer,
  type StreamEntry,
  type StreamGroup,
  type StreamId,
  type StreamState,
  streamIdOf,
} from "../../../core/rdb/index.ts";
import { readStoredStream } from "../cluster-snapshot/stored-stream.ts";
import { StreamCheck } from "../export-file/stream-check.ts";
import { SCRIPT_COMMAND_WORDS_MAX } from "../limits.ts";
import { readStreamIncrementally } from "../reading/read-stream-incrementally.ts";
import { attemptOf, readAtomically } from "../reading/read-whole.ts";
import type { Attempt, Source } from "../reading/source.ts";
import { bulksOf, fieldsOf, listOf, requireList, textOf } from "../store/replies.ts";
import { digestOfFacts } from "../values/digest.ts";
import {
  commandsOfSteps,
  compareIds,
  factsOfStep,
  type Pending,
  replicatedFactsOfStep,
  type StreamSource,
  stepsOf,
} from "../values/stream-steps.ts";
import { type ChunkedValue, filled, type Item } from "../values/value.ts";
import { estimateByCount } from "./sizes.ts";
import type { TransferType } from "./transfer-type.ts";

export const streamType: TransferType = {
  lineForm: "steps",
  estimateBytes: estimateByCount("XLEN"),
  readWhole: readStream,
  readItems: readStreamIncrementally,
  fromRow: () => undefined,
  fromPages: (walk) => filled("stream", (value) => readStoredStream(walk, value)),
  check: (value) => value.trees(),
  toSource: (value, nowMs) => ({ type: "stream", entries: () => entriesOf(value), state: stateOf(value, nowMs) }),
  whyUnstorable: whyTooWide,
  checkItems: ({ hasCounters }) => new StreamCheck(hasCounters),
  commands: (value, { hasCounters }) => commandsOfSteps(value.items(), hasCounters),
  digest: (value) => digestOfFacts(value, (step) => factsOfStep(step.map(textOf))),
};

/** Works like the stream's digest, but omits what a Redis does not replicate. */
export const replicatedDigestOf = (stream: ChunkedValue): string =>
  digestOfFacts(stream, (step) => replicatedFactsOfStep(step.map(textOf)));

function whyTooWide(value: ChunkedValue): string | undefined {
  if (value.widestItem <= SCRIPT_COMMAND_WORDS_MAX) return undefined;
  for (const step of value.items()) {
    // A `deleted` step may be wider, because it becomes several commands.
    if (step.length <= SCRIPT_COMMAND_WORDS_MAX || textOf(step[0]) === "deleted") continue;
    return `a stream entry has more than ${SCRIPT_COMMAND_WORDS_MAX / 2 - 1} fields`;
  }
  return undefined;
}

async function readStream(source: Source, key: Uint8Array): Promise<Attempt> {
  const found = await readAtomically(source, key, [["XINFO", "STREAM", key, "FULL", "COUNT", "0"]]);
  if ("status" in found) return found;
  const info = fieldsOf(found.replies[0]);
  // Kvrocks omits the groups from this reply. An incremental read asks for them separately.
  if (!Array.isArray(info.get("groups"))) return { status: "too-large" };
  const groups = listOf(info.get("groups")).map(fieldsOf);
  const pending = groups.flatMap((group) =>
    requireList(group.get("pending"))
      .map(listOf)
      .map(
        ([id, consumer, deliveredMs, deliveries]): Pending => ({
          id: textOf(id),
          group: group.get("name") as Uint8Array,
          consumer: consumer as Uint8Array,
          deliveredMs: textOf(deliveredMs),
          deliveries: textOf(deliveries),
        }),
      ),
  );
  const stream: StreamSource = {
    info,
    groups,
    consumersOf: (group) => Promise.resolve(requireList(group.get("consumers")).map(fieldsOf)),
    entries: requireList(info.get("entries"))
      .map(listOf)
      .map(([id, fields]) => ({ id: textOf(id), fields: bulksOf(fields) })),
    pending: pending.sort((one, other) => compareIds(one.id, other.id)).values(),
  };
  return attemptOf("stream", found.expiresAtMs, (add) => stepsOf(stream, add));
}

function idOf(text: string): StreamId {
  const [ms = 0n, sequence = 0n] = text.split("-").map(BigInt);
  return streamIdOf(ms, sequence);
}

/* The steps of a stream are those that `stepsOf` in stream-steps.ts produces. */

function* entriesOf(stream: ChunkedValue): Generator<StreamEntry> {
  for (const step of stream.items()) {
    if (textOf(step[0]) === "xadd" && textOf(step[1]) !== "maxlen")
      yield { id: idOf(textOf(step[1])), fields: step.slice(2) };
  }
}

class GroupBuilder implements StreamGroup {
  readonly name: Uint8Array;
  readonly lastId: StreamId;
  readonly entriesRead: number | undefined;
  readonly consumers: StreamConsumer[] = [];
  readonly pending: PendingEntry[] = [];
  readonly #indexes: Map<string, number> = new Map();
  readonly #timesOf: (consumer: string) => Omit<StreamConsumer, "name">;

  /** A consumer whose times are not known counts as seen now. */
  constructor(step: Item, { consumerTimes }: ChunkedValue, nowMs: number) {
    this.name = step[2] as Uint8Array;
    this.lastId = idOf(textOf(step[3]));
    const read = Number(optionOf(step, 4, "entriesread"));
    this.entriesRead = read >= 0 ? read : undefined;
    const times = consumerTimes?.get(textOf(this.name));
    this.#timesOf = (consumer) => times?.get(consumer) ?? { seenMs: nowMs, activeMs: nowMs };
  }

  /** Returns the index of a consumer, and adds it if it is new. */
  consumer(name: Uint8Array): number {
    const text = textOf(name);
    const index = this.#indexes.get(text) ?? this.consumers.push({ ...this.#timesOf(text), name }) - 1;
    this.#indexes.set(text, index);
    return index;
  }

  claim(id: Uint8Array | undefined, [consumer, deliveredMs, deliveries]: readonly (Uint8Array | undefined)[]): void {
    this.pending.push({
      id: idOf(textOf(id)),
      consumer: this.consumer(consumer as Uint8Array),
      deliveredMs: Number(textOf(deliveredMs)),
      deliveries: Number(textOf(deliveries)),
    });
  }
}

function optionOf(step: Item, from: number, name: string): string | undefined {
  const at = step.findIndex((word, index) => index >= from && textOf(word) === name);
  return at < 0 ? undefined : textOf(step[at + 1]);
}

function stateOf(stream: ChunkedValue, nowMs: number): StreamState {
  const groups = new Map<string, GroupBuilder>();
  const group = (name: Uint8Array | undefined): GroupBuilder => groups.get(textOf(name)) as GroupBuilder;
  let counters: Item = [];
  for (const step of stream.items()) {
    const name = textOf(step[0]);
    if (name === "xsetid") counters = step;
    else if (name === "xclaim") group(step[1]).claim(step[4], [step[2], step[6], step[8]]);
    else if (name === "deleted")
      for (let at = 2; at < step.length; at += 4) group(step[at]).claim(step[1], step.slice(at + 1, at + 4));
    else if (name === "xgroup" && textOf(step[1]) === "create")
      groups.set(textOf(step[2]), new GroupBuilder(step, stream, nowMs));
    else if (name === "xgroup") group(step[2]).consumer(step[3] as Uint8Array);
  }
  return {
    lastId: idOf(textOf(counters[1])),
    maxDeletedId: idOf(optionOf(counters, 2, "maxdeletedid") ?? "0-0"),
    entriesAdded: Number(optionOf(counters, 2, "entriesadded") ?? 0),
    groups: [...groups.values()],
  };
}
