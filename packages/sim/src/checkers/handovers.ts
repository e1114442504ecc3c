import { type GroupId, hashSlotOf, SLOT_COUNT, type Slot, type SlotRange } from "sherd/core/base";
import type { ShardChanges, SlotReport } from "sherd/core/execution/state-machine";
import type { Lsn, RowChange } from "../node/index.ts";
import { Violation } from "../world/index.ts";

/** A committed change of owner. */
export interface Handover {
  readonly range: SlotRange;
  readonly source: GroupId;
  readonly destination: GroupId;
  /** The moment at which its commit record was committed. */
  readonly moment: number;
}

/** From `lsn` on, a shard either owns the range or no longer owns it. */
interface Step {
  readonly lsn: Lsn;
  readonly range: SlotRange;
  readonly owns: boolean;
}

const RECENT_SLOTS = 64;

const contains = ({ from, to }: SlotRange, slot: number): boolean => from <= slot && slot <= to;
const broken = (detail: string): Violation => new Violation("exactly one shard serves each slot", detail);

const acquiredRangeOf = ({ acquisition }: ShardChanges): SlotRange | undefined =>
  acquisition && { from: acquisition.slots[0]?.from ?? 0, to: acquisition.slots.at(-1)?.to ?? -1 };

/**
 * A model of who owns each slot, which reads only committed entries. A batch must take a range from its owner and give
 * the same range to one other shard, so that no slot has two owners or none. Every replica must agree with the model at
 * its own log position, and may write only to the slots that it owns there.
 */
export class Handovers {
  readonly all: Handover[] = [];
  /** The slots of the latest writes. */
  readonly recentSlots: Slot[] = [];
  readonly #firstOwnerOf: (slot: Slot) => GroupId;
  readonly #moment: () => number;
  readonly #steps: Map<GroupId, Step[]> = new Map();
  #firstOwners: readonly GroupId[] | undefined;

  constructor(firstOwnerOf: (slot: Slot) => GroupId, moment: () => number) {
    this.#firstOwnerOf = firstOwnerOf;
    this.#moment = moment;
  }

  /** The shards that have owned the slot between two moments, by default ever. The latest owner comes last. */
  ownersOf(slot: Slot, since = 0, until: number = Number.POSITIVE_INFINITY): GroupId[] {
    const moves = this.all.filter(({ range, moment }) => contains(range, hashSlotOf(slot)) && moment < until);
    const owners = [this.#firstOwnerOf(slot), ...moves.map(({ destination }) => destination)];
    return owners.slice(moves.filter(({ moment }) => moment < since).length);
  }

  ownerOf(slot: Slot): GroupId {
    return this.ownersOf(slot).at(-1) as GroupId;
  }

  /** The present owner of every slot. */
  get owners(): GroupId[] {
    const owners = [...this.#firstLayout()];
    for (const { range, destination } of this.all) owners.fill(destination, range.from, range.to + 1);
    return owners;
  }

  #firstLayout(): readonly GroupId[] {
    this.#firstOwners ??= Array.from({ length: SLOT_COUNT }, (_, slot) => this.#firstOwnerOf(slot as Slot));
    return this.#firstOwners;
  }

  /** Takes the changes of a cross-shard batch, by shard, when its commit record is committed. */
  decided(batch: ReadonlyMap<GroupId, ShardChanges>): void {
    const [releases, acquisitions] = [
      [...batch].flatMap(([group, { release }]) => (release === undefined ? [] : [{ group, ...release.range }])),
      [...batch].flatMap(([group, changes]) => {
        const range = acquiredRangeOf(changes);
        return range === undefined ? [] : [{ group, ...range }];
      }),
    ];
    if (releases.length + acquisitions.length === 0) return;
    const [[release], [acquisition]] = [releases, acquisitions];
    const what = `a batch releases ${JSON.stringify(releases)} and acquires ${JSON.stringify(acquisitions)}`;
    if (release === undefined || acquisition === undefined || releases.length + acquisitions.length > 2)
      throw broken(what);
    const { from, to, group: source } = release;
    if (acquisition.from !== from || acquisition.to !== to) throw broken(what);
    const other = this.owners.slice(from, to + 1).find((owner) => owner !== source);
    if (other !== undefined) throw broken(`${what}, but shard ${other} owns some of these slots`);
    this.all.push({ range: { from, to }, source, destination: acquisition.group, moment: this.#moment() });
  }

  /** Takes the changes that a shard applies at `lsn`. Returns the handover if they give it slots. */
  finished(group: GroupId, lsn: Lsn, changes: ShardChanges): Handover | undefined {
    const acquired = acquiredRangeOf(changes);
    const range = changes.release?.range ?? acquired;
    if (range === undefined) return undefined;
    this.#steps.set(group, [...(this.#steps.get(group) ?? []), { lsn, range, owns: acquired !== undefined }]);
    return acquired && this.all.findLast(({ destination }) => destination === group);
  }

  /** Checks the rows that a command or a cross-shard batch has written. */
  written(group: GroupId, lsn: Lsn, changes: readonly RowChange[]): void {
    for (const { slot: stored, key } of changes) {
      const slot = hashSlotOf(stored) as Slot;
      const step = this.#steps.get(group)?.findLast((one) => one.lsn < lsn && contains(one.range, slot));
      if (!(step?.owns ?? this.#firstOwnerOf(slot) === group)) {
        throw broken(`shard ${group} writes the key ${key} at position ${lsn}, where it does not own slot ${slot}`);
      }
      if (this.recentSlots.push(slot) > RECENT_SLOTS) this.recentSlots.shift();
    }
  }

  /** Checks what a replica owns after it has applied all positions below `end`. */
  checkReplica(node: string, group: GroupId, end: Lsn, { owned }: SlotReport): void {
    const expected = this.#firstLayout().map((owner) => owner === group);
    for (const { lsn, range, owns } of this.#steps.get(group) ?? []) {
      if (lsn < end) expected.fill(owns, range.from, range.to + 1);
    }
    const found = new Array<boolean>(SLOT_COUNT).fill(false);
    for (const { from, to } of owned) found.fill(true, from, to + 1);
    const slot = found.findIndex((owns, at) => owns !== expected[at]);
    if (slot < 0) return;
    throw broken(`${node}: shard ${group} ${found[slot] ? "claims" : "has lost"} slot ${slot} at position ${end}`);
  }
}
