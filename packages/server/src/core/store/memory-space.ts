import {
  assert,
  databaseOf,
  type GroupId,
  hashSlotOf,
  type Index,
  index,
  KEY_BYTES_MAX,
  latin1,
  mark,
  type ReplicaId,
  type SherdError,
  SLOT_COUNT,
  type Slot,
  type SpaceId,
} from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { DAMAGE_ROW, decodeDamage, encodeDamage } from "./damage.ts";
import type { Fetches } from "./fetches.ts";
import { SYSTEM_NAME_BYTES_MAX } from "./limits.ts";
import { newRow } from "./row.ts";
import type { Home } from "./rows/home.ts";
import { ABSENT, type Rows } from "./rows/rows.ts";
import { SpaceFate } from "./space-table.ts";
import {
  type FetchUrgency,
  type MemberEnd,
  NO_ROW,
  type Pins,
  type Row,
  type RowHead,
  RowKind,
  type RowNeed,
  type Space,
  type SpaceOwner,
} from "./types.ts";

/**
 * `staged`: rows arrive through the stage alone. `live`: serves. `damaged`: its rows were given up, so its fetches are
 * never answered again; its system rows go on. `gone`: dropped or replaced; it holds nothing.
 */
export type SpaceState = "staged" | "live" | "damaged" | "gone";

/** What a flush takes of one space. */
export interface FrozenSystem {
  readonly space: MemorySpace;
  /** The number that the batch writes the space's rows under; the space may have another by then. */
  readonly id: SpaceId;
  /** The number that the batch before wrote them under, if it is another: its rows are to be cleared. */
  readonly replaces: SpaceId | undefined;
  /** No batch has carried anything of it: there is no record of it. */
  readonly isNew: boolean;
  readonly fate: SpaceFate;
  /** Undefined: that of another database than 0, which stands where database 0 does. */
  readonly applied: Index | undefined;
  /** Undefined: deleted. */
  readonly rows: readonly (readonly [name: string, bytes: Uint8Array | undefined])[];
  /** By latin1 of the keys. */
  readonly memberEnds: ReadonlyMap<string, MemberEnd>;
}

/**
 * A space as it is in memory. Keys of other databases than 0 lie in spaces of their own, which hang on this one: they begin with
 * their first row, are frozen, damaged and dropped together with it, and have no system rows.
 */
export class MemorySpace implements Space {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /** Which database's keys it has. */
  readonly number: number;
  /** The one of database 0. */
  readonly first: MemorySpace;
  readonly #others: Map<number, MemorySpace> = new Map();
  #state: SpaceState = "live";
  /** What the engine holds, and under which number. */
  durableApplied: Index = index(0);
  /** What the flushes carried that the engine has in its logs only, the last of each log. */
  readonly #inLogs: { readonly log: number; applied: Index }[] = [];
  durableId: SpaceId;
  /** Counts generations that were given up for damage: what was being read of them is worth nothing. */
  #damages = 0;
  /** A batch has carried, or carries, the record of it. */
  isRecorded: boolean;
  readonly #rows: Rows;
  readonly #fetches: Fetches;
  /** Of this generation. */
  #home: Home;
  #pages: Home;
  readonly #system: Map<string, Uint8Array> = new Map();
  readonly #changedSystem: Set<string> = new Set();
  /** When the first of the keys ends that were put since the last freeze, of all databases. */
  firstEndMs: number = Number.POSITIVE_INFINITY;
  /** That changed since the last freeze. */
  #memberEnds: Map<string, MemberEnd> = new Map();
  readonly #newId: () => SpaceId;
  #id: SpaceId;
  /** The number under which a batch has carried rows, or carries them. */
  #carriedId: SpaceId;
  #applied: Index = index(0);
  owner: SpaceOwner | undefined;
  /** Something changed since the last freeze. */
  #changed = false;
  /** Rows were put for a command whose `applied` has not come yet. */
  #insideCommand = false;
  damage: SherdError | undefined;

  /**
   * `rows`: whether the engine may have some. `newId` gives numbers for later generations. `first`, `number`: of another
   * database than 0.
   */
  constructor(
    id: SpaceId,
    rows: "none" | "some",
    group: GroupId,
    replica: ReplicaId,
    memory: Rows,
    fetches: Fetches,
    newId: () => SpaceId,
    first?: MemorySpace,
    number = 0,
  ) {
    this.first = first ?? this;
    this.number = number;
    this.isRecorded = first === undefined || rows === "some";
    this.#id = id;
    this.#carriedId = id;
    this.durableId = id;
    this.#rows = memory;
    this.#home = memory.addHome(id, rows === "none");
    this.#pages = memory.addHome(id, rows === "none", true);
    this.#newId = newId;
    this.group = group;
    this.replica = replica;
    this.#fetches = fetches;
  }

  get id(): SpaceId {
    return this.#id;
  }

  get state(): SpaceState {
    return this.first.#state;
  }

  set state(state: SpaceState) {
    this.first.#state = state;
  }

  get damages(): number {
    return this.first.#damages;
  }

  /** This one and those that hang on it. */
  get all(): readonly MemorySpace[] {
    return this.#others.size === 0 ? [this] : [this, ...this.#others.values()];
  }

  database(number: number): MemorySpace | undefined {
    return number === 0 ? this : this.#others.get(number);
  }

  /** The same, made if there is none. */
  databaseToFill(number: number): MemorySpace {
    return this.database(number) ?? this.addDatabase(number, this.#newId(), "none");
  }

  addDatabase(number: number, id: SpaceId, rows: "none" | "some"): MemorySpace {
    const { group, replica } = this;
    const other = new MemorySpace(id, rows, group, replica, this.#rows, this.#fetches, this.#newId, this, number);
    this.#others.set(number, other);
    return other;
  }

  get appliedIndex(): Index {
    return this.#applied;
  }

  get changed(): boolean {
    return this.#changed;
  }

  setOwner(owner: SpaceOwner): void {
    this.owner = owner;
  }

  get home(): Home {
    return this.#home;
  }

  get pages(): Home {
    return this.#pages;
  }

  get(slot: Slot, key: Uint8Array, isShown = true): Row | null | undefined {
    if (slot >= SLOT_COUNT) return this.#elsewhere(slot, null, (other, at) => other.get(at, key, isShown));
    const place = this.#find(slot, key);
    if (place <= 0) return place === ABSENT ? null : undefined;
    this.#rows.hits += 1;
    if (isShown) this.#rows.show(place);
    return this.#rows.row(place);
  }

  head(slot: Slot, key: Uint8Array): RowHead | null | undefined {
    if (slot >= SLOT_COUNT) return this.#elsewhere(slot, null, (other, at) => other.head(at, key));
    const place = this.#find(slot, key);
    if (place <= 0) return place === ABSENT ? null : undefined;
    this.#rows.hits += 1;
    return this.#rows.head(place);
  }

  endOf(slot: Slot, key: Uint8Array): number | undefined {
    if (slot >= SLOT_COUNT) return this.#elsewhere(slot, NO_ROW, (other, at) => other.endOf(at, key));
    this.#rows.key.read(key);
    return this.#rows.endOf(this.#home, slot);
  }

  /** Looks in another database; `absent`: what there is to say if it has no keys. */
  #elsewhere<Found>(slot: Slot, absent: Found, look: (other: MemorySpace, at: Slot) => Found): Found {
    const other = this.#others.get(databaseOf(slot));
    return other === undefined ? absent : look(other, hashSlotOf(slot));
  }

  kindOf(slot: Slot, key: Uint8Array): RowKind | undefined {
    if (slot >= SLOT_COUNT) return this.#elsewhere(slot, undefined, (other, at) => other.kindOf(at, key));
    this.#rows.key.read(key);
    const place = this.#rows.find(this.#home, slot);
    // 0 is the kind of a deleted one.
    return place > 0 ? ((this.#rows.kindOf(place) || undefined) as RowKind | undefined) : undefined;
  }

  expect(slot: Slot, bytes: Uint8Array, from: number, to: number): void {
    const space = this.database(databaseOf(slot));
    if (space === undefined || to - from > KEY_BYTES_MAX) return;
    this.#rows.key.read(bytes, from, to);
    this.#rows.warming.add(space.#home, hashSlotOf(slot), this.#rows.key.tag);
  }

  warm(): void {
    this.#rows.warming.run();
  }

  usesOf(key: Uint8Array): number {
    this.#rows.key.read(key);
    return this.#rows.uses.of(this.#rows.key.tag);
  }

  #find(slot: Slot, key: Uint8Array): number {
    const rows = this.#rows;
    rows.key.read(key);
    const place = rows.find(this.#home, slot);
    if (place > 0) rows.use(this.#home, place);
    return place;
  }

  put(slot: Slot, key: Uint8Array, row: Row): void {
    this.#change(slot, key, row);
  }

  delete(slot: Slot, key: Uint8Array): void {
    this.#change(slot, key, null);
  }

  #beginChange(): void {
    assert(this.state === "live", "rows are changed in spaces that serve");
    this.#changed = true;
    this.#insideCommand = true;
  }

  #change(slot: Slot, key: Uint8Array, row: Row | null): void {
    if (slot >= SLOT_COUNT) return this.databaseToFill(databaseOf(slot)).#change(hashSlotOf(slot), key, row);
    this.#beginChange();
    const endsAtMs = row?.expiresAtMs ?? 0;
    if (endsAtMs > 0 && endsAtMs < this.first.firstEndMs) this.first.firstEndMs = endsAtMs;
    this.#rows.key.read(key);
    this.#rows.put(this.#home, slot, row);
  }

  page(slot: Slot, name: Uint8Array, isShown: boolean): Uint8Array | null | undefined {
    if (slot >= SLOT_COUNT) return this.#elsewhere(slot, null, (other, at) => other.page(at, name, isShown));
    const rows = this.#rows;
    rows.key.read(name);
    const place = rows.find(this.#pages, slot);
    if (place <= 0) return place === ABSENT ? null : undefined;
    rows.keep(this.#pages, place);
    if (isShown) rows.show(place);
    return rows.payload(place);
  }

  roomIn(slot: Slot, name: Uint8Array, length: number, version?: number, place = 0): Uint8Array | undefined {
    if (slot >= SLOT_COUNT)
      return this.#elsewhere(slot, undefined, (other, at) => other.roomIn(at, name, length, version, place));
    this.#beginChange();
    if (place > 0 && this.#rows.mayChangeAt(place, length)) return this.#rows.roomAt(place, length, version ?? 0);
    this.#rows.key.read(name);
    return this.#rows.roomIn(version === undefined ? this.#pages : this.#home, slot, length, version ?? 0);
  }

  get place(): number {
    return this.#rows.place;
  }

  putPage(slot: Slot, name: Uint8Array, page: Uint8Array | null): void {
    if (slot >= SLOT_COUNT) return this.databaseToFill(databaseOf(slot)).putPage(hashSlotOf(slot), name, page);
    this.#beginChange();
    this.#rows.key.read(name);
    this.#rows.put(this.#pages, slot, page === null ? null : newRow(RowKind.page, 0, 0, page));
  }

  memberEnds(slot: Slot, key: Uint8Array, beforeMs: number, afterMs: number): void {
    if (slot >= SLOT_COUNT) {
      return this.databaseToFill(databaseOf(slot)).memberEnds(hashSlotOf(slot), key, beforeMs, afterMs);
    }
    const name = latin1(key);
    const known = this.#memberEnds.get(name);
    if (known === undefined) this.#memberEnds.set(name, { slot, writtenMs: beforeMs, endsAtMs: afterMs });
    else known.endsAtMs = afterMs;
  }

  /** Ends of members that changed since the last flush began. */
  get changedEnds(): ReadonlyMap<string, MemberEnd> {
    return this.#memberEnds;
  }

  clear(number?: number): void {
    assert(this.state === "live", "rows are cleared in a space that serves");
    for (const space of this.all) {
      if (number !== undefined && space.number !== number) continue;
      mark("store: space cleared");
      space.#renew();
      space.#insideCommand = true;
    }
  }

  /** The next generation: without rows, with all system rows. */
  renew(): void {
    for (const space of this.all) space.#renew();
  }

  #renew(): void {
    // Nothing is in the engine of a generation that no batch has carried: its number serves the next one, too.
    if (this.#id === this.#carriedId && this.isRecorded) this.#id = this.#newId();
    this.#changed = true;
    this.#rows.dropHome(this.#home);
    this.#rows.dropHome(this.#pages);
    this.#home = this.#rows.addHome(this.#id, true);
    this.#pages = this.#rows.addHome(this.#id, true, true);
    this.#memberEnds = new Map();
    for (const name of this.#system.keys()) this.#changedSystem.add(name);
  }

  fetch(needs: readonly RowNeed[], done: (pins: Pins) => void, urgency: FetchUrgency = "now"): void {
    assert(this.state !== "gone", "a space that is gone is not read");
    this.#fetches.add(this, needs, done, urgency);
  }

  system(name: string): Uint8Array | undefined {
    return this.#system.get(name);
  }

  systemNames(prefix: string): string[] {
    const names: string[] = [];
    for (const name of this.#system.keys()) if (name.startsWith(prefix)) names.push(name);
    return names.sort();
  }

  putSystem(name: string, bytes: Uint8Array): void {
    assert(name.length > 0 && name.length <= SYSTEM_NAME_BYTES_MAX, "a system row has a short name");
    this.#system.set(name, bytes);
    this.#changedSystem.add(name);
    this.#changed = true;
  }

  deleteSystem(name: string): void {
    if (!this.#system.delete(name)) return;
    this.#changedSystem.add(name);
    this.#changed = true;
  }

  /** A system row that is in the engine already. */
  loadSystem(name: string, bytes: Uint8Array): void {
    this.#system.set(name, bytes);
  }

  applied(at: Index): void {
    assert(at >= this.#applied, "the applied index does not go back");
    this.#applied = at;
    this.#insideCommand = false;
    this.#changed = true;
    if (this.#others.size === 0) return;
    for (const other of this.#others.values()) other.#insideCommand = false;
  }

  /** The applied index of rows that are in the engine already. */
  loadApplied(at: Index): void {
    this.#applied = at;
    this.durableApplied = at;
  }

  /** A flush that carried the space is durable, in this log of the engine. */
  flushed(applied: Index, log: number): void {
    this.durableApplied = applied;
    const last = this.#inLogs.at(-1);
    if (last?.log === log) last.applied = applied;
    else this.#inLogs.push({ log, applied });
    this.owner?.onDurable(applied);
  }

  /** Of the engine's logs, those up to this one are not needed any more. */
  settled(log: number): void {
    let applied: Index | undefined;
    while (this.#inLogs[0] !== undefined && this.#inLogs[0].log <= log) applied = this.#inLogs.shift()?.applied;
    if (applied !== undefined) this.owner?.onSettled(applied);
  }

  /** Takes the system rows that changed since the last freeze. The space's rows are frozen in the same moment. */
  freeze(): FrozenSystem {
    assert(!this.#insideCommand, "a flush begins between commands");
    const rows = [...this.#changedSystem].map((name) => [name, this.#system.get(name)] as const);
    this.#changedSystem.clear();
    this.firstEndMs = Number.POSITIVE_INFINITY;
    const memberEnds = this.#memberEnds;
    if (memberEnds.size > 0) this.#memberEnds = new Map();
    this.#changed = false;
    const isNew = !this.isRecorded;
    const replaces = this.#carriedId === this.#id || isNew ? undefined : this.#carriedId;
    this.#carriedId = this.#id;
    const fate = this.damage === undefined ? SpaceFate.live : SpaceFate.damaged;
    this.isRecorded = true;
    const applied = this === this.first ? this.#applied : undefined;
    return { space: this, id: this.#id, replaces, isNew, fate, applied, rows, memberEnds };
  }

  /**
   * Some of its bytes in the engine cannot be used. Nothing of this generation is read any more; the node's other spaces go
   * on. What has no keys is in memory as a whole, and nothing is lost.
   */
  damaged(env: Env, error: SherdError): void {
    if (this !== this.first) return this.first.damaged(env, error);
    if (this.state !== "live") return;
    if (this.owner === undefined) env.fatal(error);
    this.#damages += 1;
    if (this.owner.hasRows) {
      if (!this.owner.isOnlyCopy) return this.giveUp(error);
      this.state = "damaged";
      return this.owner.onDamaged(error);
    }
    mark("store: damaged space written anew");
    env.log("warn", "damaged rows are written anew from memory", { group: this.group, detail: error.detail });
    this.renew();
  }

  giveUp(error: SherdError): void {
    assert(!this.#insideCommand, "rows are given up between commands");
    mark("store: damaged rows given up");
    this.state = "damaged";
    this.damage = error;
    this.renew();
    this.putSystem(DAMAGE_ROW, encodeDamage(error));
    this.owner?.onDamaged(error);
  }

  /** At a start: its system rows cannot be used. Whether the others are given up is for who knows of other replicas. */
  loseSystem(error: SherdError): void {
    this.state = "damaged";
    this.damage = error;
  }

  /** It was given up before this start: its system rows are there. */
  loadDamage(): void {
    this.state = "damaged";
    this.damage = decodeDamage(this.#system.get(DAMAGE_ROW));
  }

  /** The space was dropped or replaced: its memory is given back. */
  end(): void {
    this.state = "gone";
    for (const space of this.all) space.#end();
  }

  #end(): void {
    this.#rows.dropHome(this.#home);
    this.#rows.dropHome(this.#pages);
    this.#system.clear();
    this.#changedSystem.clear();
    this.#memberEnds = new Map();
    this.#changed = false;
    this.#insideCommand = false;
  }

  /** A row of a snapshot is about to be put into the engine. */
  arriving(slot: Slot, key: string, ends: boolean): void {
    this.#rows.key.readText(key);
    this.#rows.addCold(this.#home, slot, ends);
  }

  /** So the engine has pages that are not known here: nobody walks over them. */
  pagesArrive(): void {
    this.#pages.knownBelow = 0;
  }
}
