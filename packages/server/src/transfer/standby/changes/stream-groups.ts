import { latin1 } from "../../../core/base/index.ts";
import { stored } from "../../../core/execution/commands/index.ts";
import { idOfBytes } from "../../../core/rdb/index.ts";
import type { Element } from "../../../core/storage/btree/index.ts";
import { type Command, idText } from "../../data/index.ts";
import { claim } from "../../data/values/stream-steps.ts";
import { type ElementChange, elementChanges } from "./element-changes.ts";
import type { TreeChange } from "./tree-change.ts";
import type { Difference } from "./types.ts";
import { VariadicCommand } from "./variadic-command.ts";

type RecordOf<Kind> = Extract<stored.GroupRecord, { kind: Kind }>;

export const textOfId = (id: Uint8Array): string => idText(idOfBytes(id));

const recordOf = (element: Element | undefined): stored.GroupRecord | undefined =>
  element && stored.decodeGroupRecord(element.name, element.value);

const isRenamedConsumer = ({ before, after }: ElementChange): boolean =>
  before !== undefined && after !== undefined && stored.isConsumerNameRecord(after.name);

/**
 * The differences in a stream's consumer groups. A group or consumer that has a new number is deleted and created again,
 * and all its pending entries differ too. If a number has passed to another name, records with the same bytes have
 * another meaning, so the stream is sent whole. That needs a counter that has wrapped around, and is rare even then.
 */
export class GroupChanges {
  /** The commands that set the changed groups' last ids and counters. They are complete when `commands` has ended. */
  readonly positions: Command[] = [];
  readonly #trees: TreeChange;
  /** The names of the new version's groups by their numbers, as far as they are known. */
  readonly #names: Map<number, Uint8Array> = new Map();
  /** The numbers that a group has lost or gained. */
  readonly #changedNumbers: Set<number> = new Set();
  /** The rank of the first record that has not been searched for a name, or Infinity after the last group. */
  #nextRank = 0;

  constructor(trees: TreeChange) {
    this.#trees = trees;
  }

  /** Yields the commands that do not depend on the stream's entries, and passes each XCLAIM to `onClaim`. */
  async *commands(onClaim: (id: Uint8Array, command: Command) => Promise<void>): Difference {
    let acks: { group: number; command: VariadicCommand } | undefined;
    for await (const change of elementChanges(this.#trees)) {
      const [before, after] = [recordOf(change.before), recordOf(change.after)];
      const record = after ?? before;
      if (isRenamedConsumer(change) || this.#isRenamedGroup(before, after)) return "whole";
      if (record?.kind === "group") {
        yield* this.#ofGroup(before as typeof record | undefined, after && record);
        continue;
      }
      const group = record && (await this.#nameOf(record.group));
      if (record === undefined || group === undefined) continue;
      if (record.kind === "consumer") yield* ofConsumer(group, before as typeof record | undefined, after && record);
      else if (after !== undefined) await onClaim(record.id, await this.#claimOf(group, record));
      else {
        if (acks?.group !== record.group) {
          yield* acks?.command.take() ?? [];
          acks = { group: record.group, command: new VariadicCommand("xack", group) };
        }
        if (acks.command.add(textOfId(record.id))) yield* acks.command.take();
      }
    }
    yield* acks?.command.take() ?? [];
    return "done";
  }

  /** Call this once for each changed record. */
  #isRenamedGroup(before: stored.GroupRecord | undefined, after: stored.GroupRecord | undefined): boolean {
    if (before?.group === after?.group) return false;
    for (const record of [before, after]) {
      if (record?.kind !== "group") continue;
      if (this.#changedNumbers.has(record.group)) return true;
      this.#changedNumbers.add(record.group);
    }
    return false;
  }

  *#ofGroup(before: RecordOf<"group"> | undefined, after: RecordOf<"group"> | undefined): Generator<Command> {
    if (before !== undefined && before.group !== after?.group) yield ["xgroup", "destroy", before.name];
    if (after === undefined) return;
    const { group, name, lastId, read } = after;
    if (before?.group !== group) yield ["xgroup", "create", name, "0"];
    this.#names.set(group, name);
    this.positions.push(["xgroup", "setid", name, textOfId(lastId), "entriesread", String(read ?? -1)]);
  }

  /** Returns undefined for a deleted group. The groups are the first records of the tree. */
  async #nameOf(group: number): Promise<Uint8Array | undefined> {
    const { after } = this.#trees;
    for (; !this.#names.has(group) && this.#nextRank < after.count; this.#nextRank += 1) {
      const record = recordOf(await after.elementAt(this.#nextRank));
      if (record?.kind === "group") this.#names.set(record.group, record.name);
      else this.#nextRank = Number.POSITIVE_INFINITY;
    }
    return this.#names.get(group);
  }

  async #claimOf(group: Uint8Array, pending: RecordOf<"pending">): Promise<Command> {
    const { after } = this.#trees;
    const { rank } = await after.seek(latin1(stored.consumerNameRecord(pending.group, pending.consumer)));
    const consumer = (await after.elementAt(rank)).value;
    return claim(textOfId(pending.id), [group, consumer, String(pending.deliveredMs), String(pending.deliveries)]);
  }
}

function* ofConsumer(
  group: Uint8Array,
  before?: RecordOf<"consumer">,
  after?: RecordOf<"consumer">,
): Generator<Command> {
  if (before?.consumer === after?.consumer) return;
  if (before !== undefined) yield ["xgroup", "delconsumer", group, before.name];
  if (after !== undefined) yield ["xgroup", "createconsumer", group, after.name];
}
