import { CONNECTION_OUTPUT_BYTES_MAX, type GroupId, mark, type Slot, slot } from "../base/index.ts";
import { NOT_RESIDENT, type Reply } from "../command/index.ts";
import type { Turn } from "../gate/index.ts";
import { Opcode, ReadParts, type StateMachine, TIME } from "../machine/index.ts";
import { type Pins, type Space, WARMED_KEYS_MAX } from "../store/index.ts";
import { KeyReads } from "./key-reads.ts";
import type { NodeServices, Request, Rerouted } from "./types.ts";

/** What serving needs of its replica. */
export interface ServingReplica {
  readonly group: GroupId;
  readonly machine: StateMachine;
  readonly space: Space;
  readonly leads: boolean;
}

interface Writer {
  submitWrite(request: Request, args: readonly Uint8Array[]): void;
}

/** The clock is looked at after so many reads that cost little. */
export const READS_PER_CLOCK_LOOK = 512;
/** So often a transaction begins to be done in parts. */
const PARTS_BEGUN_MAX = 3;
const NO_ARGS: readonly Uint8Array[] = [];
const NO_SLOT: Slot = slot(0);
/** So long after it came a read that another node forwarded is given back: later, that node would take it for lost. */
const FORWARDED_WAIT_MS = 1_500;
/** What a reply is taken to have that was not made: connections judge by it how many reads they may ask for at a time. */
const POSTPONED_READ_BYTES: number = CONNECTION_OUTPUT_BYTES_MAX / 128;

/** A read that may be answered from the state as it is here, until its reply. */
class Serving implements Turn {
  readonly read: Rerouted;
  readonly stale: boolean;
  /** How far the state was (`AppliedState.place`) when it was first tried and others could pass it. */
  since: number | undefined = undefined;
  /** It has met something that has ended by the clock alone: by which moment it judges from then on, at most. */
  clockMs: number | undefined = undefined;
  pinned: Pins[] | undefined = undefined;
  /** Of a transaction that is done in parts, and how far the state was when all of them were right. */
  parts: ReadParts | undefined = undefined;
  partsPlace = 0;
  partsBegun = 0;
  readonly owner: ReadServing;
  /** Of the random members that it answers with. */
  readonly seed: number;

  constructor(owner: ReadServing, read: Rerouted, stale: boolean, seed: number) {
    this.owner = owner;
    this.seed = seed;
    this.read = read;
    this.stale = stale;
  }

  get client(): unknown {
    return this.read.request.client ?? this;
  }

  takeTurn(workMax: number): boolean {
    return this.owner.takeTurn(this, workMax);
  }
}

/**
 * Reads that may be answered from the state as it is here, from their turn to their reply. Three things can keep one from
 * being answered at once. It may cost much: it stops when that shows, and it and what its client sent behind it have their turns at
 * the gate. Its rows may not be in memory: they are fetched, and it runs again. Or a row that it met ends between log
 * time and this leader's clock: had it been answered as gone, another leader whose clock is behind could show it again. So
 * an entry that carries the time goes through the log first.
 */
export class ReadServing {
  readonly #node: NodeServices;
  readonly #replica: ServingReplica;
  readonly #writer: Writer;
  readonly #keyReads: KeyReads;
  /** A fetch that meets a damaged row never ends: `takeAll` takes these elsewhere. */
  #fetching: Set<Serving> = new Set();
  /** Wait for an entry that moves log time on. Not empty: one is on its way. */
  #undecided: Serving[] = [];
  /** That entry is applied: to be tried again between entries. */
  #decided: Serving[] = [];
  /** Wait for their turns. */
  #waiting = 0;
  /** Of the last read, together with its time. */
  #seed = 0;
  /** The `AppliedState.place` of the last snapshot that was installed. */
  #replacedAt = 0;

  constructor(node: NodeServices, replica: ServingReplica, writer: Writer) {
    this.#writer = writer;
    this.#node = node;
    this.#replica = replica;
    this.#keyReads = new KeyReads(node, replica);
  }

  /** Waiting for something. */
  get open(): number {
    return this.#fetching.size + this.#undecided.length + this.#decided.length + this.#waiting;
  }

  /** `stale`: the state as it is here will do, however old, and this replica's own clock. */
  serve(reads: readonly Rerouted[], stale: boolean): void {
    // Read once for all: for each it would cost as much as finding the row.
    const nowMs = this.#nowMs();
    const { env, gate } = this.#node;
    let count = 0;
    let untilMs = Number.POSITIVE_INFINITY;
    let isLate = false;
    for (const read of reads) {
      if (count % WARMED_KEYS_MAX === 0 && !isLate) this.#replica.machine.reads.warm?.(reads, count);
      this.#seed = (this.#seed + 0x9e37_79b9) | 0;
      const seed = (this.#seed + nowMs) | 0;
      if (isLate || !this.#answer(read, stale, nowMs, seed)) {
        const serving = new Serving(this, read, stale, seed);
        // The pass has no more time for it, whatever it costs.
        if (isLate) this.#wait(serving, false);
        else this.#begin(serving, nowMs);
      }
      count += 1;
      if (count % READS_PER_CLOCK_LOOK > 0) continue;
      const passMs = env.monotonicMs();
      untilMs = Math.min(untilMs, passMs + gate.limits.passMs);
      isLate = passMs >= untilMs;
    }
  }

  /** At the gate. False: it would do more, and waits on. */
  takeTurn(serving: Serving, workMax: number): boolean {
    const { request } = serving.read;
    if (request.unwanted === true) {
      release(serving);
      request.postpone?.(POSTPONED_READ_BYTES);
    } else if (!this.#try(serving, this.#nowMs(), workMax)) {
      return false;
    }
    this.#waiting -= 1;
    return true;
  }

  /** What another node forwarded, and waits for long, is asked for again: its client may have gone. */
  tick(nowMs: number): void {
    this.#keyReads.waits.tick(nowMs);
    // A table in which all comes and goes is made anew now and then (docs/inside/speed.md).
    if (this.#fetching.size > 0) this.#fetching = new Set(this.#fetching);
    if (this.#waiting === 0) return;
    const late = this.#takeWaiting(({ read: { bornMs, request }, parts }) => {
      // One that is being done will be answered soon.
      if (parts !== undefined) return false;
      return request.giveBack !== undefined && request.postpone !== undefined && nowMs - bornMs >= FORWARDED_WAIT_MS;
    });
    for (const { request } of late) request.postpone?.(POSTPONED_READ_BYTES);
  }

  /** After entries were applied. */
  resume(): void {
    this.#keyReads.waits.applied();
    if (this.#decided.length === 0) return;
    const decided = this.#decided;
    this.#decided = [];
    const nowMs = this.#nowMs();
    for (const serving of decided) this.#begin(serving, nowMs);
  }

  /** A snapshot has replaced the state. Reads in flight continue on the new one. */
  stateReplaced(): void {
    this.#replacedAt = this.#replica.machine.applied.place;
  }

  /** This replica leads no more: what waits for the log, or for its turn, has to wait elsewhere. */
  takeLinearizable(): Rerouted[] {
    this.#keyReads.waits.giveUp();
    return this.#takeUndecided().concat(this.#takeWaiting(({ stale }) => !stale));
  }

  takeAll(): Rerouted[] {
    const fetching = Array.from(this.#fetching, release);
    this.#fetching.clear();
    return fetching.concat(
      this.#takeUndecided(),
      this.#takeWaiting(() => true),
    );
  }

  #takeWaiting(which: (serving: Serving) => boolean): Rerouted[] {
    const taken: Rerouted[] = [];
    this.#node.gate.remove((turn) => {
      if (!(turn instanceof Serving) || turn.owner !== this || !which(turn)) return false;
      taken.push(release(turn));
      return true;
    });
    this.#waiting -= taken.length;
    return taken;
  }

  #takeUndecided(): Rerouted[] {
    const taken = this.#undecided.concat(this.#decided);
    this.#undecided = [];
    this.#decided = [];
    return taken.map((serving) => release(serving));
  }

  #nowMs(): number {
    return Math.floor(this.#node.env.wallMs());
  }

  /** Most reads cost little, and find their rows or fetch them. False: it had no effect, and is for `#begin`. */
  #answer(read: Rerouted, stale: boolean, nowMs: number, seed: number): boolean {
    const { request, args } = read;
    const { gate } = this.#node;
    if (request.spec.opcode >= Opcode.keyPage || gate.holds(request.client)) return false;
    const { machine } = this.#replica;
    const reply = machine.reads.run(request.spec, request.slot, args, nowMs, gate.limits.freeReadBytes, seed);
    if (reply === NOT_RESIDENT ? machine.reads.stopped : machine.reads.undecided && !stale) return false;
    gate.others.reads += 1;
    if (reply === NOT_RESIDENT) this.#fetch(new Serving(this, read, stale, seed));
    else {
      machine.reads.commit();
      request.complete(reply);
    }
    return true;
  }

  #begin(serving: Serving, nowMs: number): void {
    const { gate } = this.#node;
    if (gate.holds(serving.read.request.client)) this.#wait(serving, false);
    else if (this.#try(serving, nowMs, gate.limits.freeReadBytes)) gate.others.reads += 1;
    else this.#wait(serving, true);
  }

  #wait(serving: Serving, isCostly: boolean): void {
    this.#waiting += 1;
    this.#node.gate.wait(serving, isCostly);
  }

  /** False: it would do more than that, and had no effect. */
  #try(serving: Serving, nowMs: number, workMax: number): boolean {
    const { machine } = this.#replica;
    const { request, args } = serving.read;
    if (request.spec.opcode >= Opcode.keyPage) {
      this.#readKeys(serving, nowMs);
      return true;
    }
    // Once log time has passed the moment of the first try, that decides: of a thousand keys, or fields of a hash, one may end in any
    // moment, and if each try went by its own, there would be no last one.
    const clockMs = Math.min(serving.clockMs ?? nowMs, nowMs);
    const parts = workMax === Number.POSITIVE_INFINITY ? this.#partsOf(serving, clockMs) : undefined;
    const reply = machine.reads.run(request.spec, request.slot, args, clockMs, workMax, serving.seed, parts);
    if (reply === NOT_RESIDENT && machine.reads.stopped) return false;
    serving.parts = undefined;
    if (reply === NOT_RESIDENT) {
      this.#fetch(serving);
    } else if (machine.reads.undecided && !serving.stale) {
      serving.clockMs = clockMs;
      this.#decide(serving);
    } else {
      const { place } = machine.applied;
      const { since = place } = serving;
      if (this.#changedSince(serving, since)) request.retried?.();
      machine.reads.commit();
      release(serving);
      request.complete(reply);
    }
    return true;
  }

  /** Whether the read may see something else now than it did when the state was at `since`. */
  #changedSince({ read: { request, args } }: Serving, since: number): boolean {
    const { machine } = this.#replica;
    if (machine.applied.place === since) return false;
    // A snapshot does not say what happened before it: SWAPDB, for example, changes no row's version.
    return since < this.#replacedAt || machine.reads.changedSince(request.spec, request.slot, args, since);
  }

  /** What a transaction that costs much has so far. If something that it reads has changed since, it begins again. */
  #partsOf(serving: Serving, clockMs: number): ReadParts | undefined {
    const { machine } = this.#replica;
    if (serving.read.request.spec.commandsIn === undefined) return undefined;
    const { place } = machine.applied;
    const since = serving.partsPlace;
    serving.partsPlace = place;
    if (serving.parts !== undefined) {
      if (!this.#changedSince(serving, since)) return serving.parts;
      mark("replica: read in parts begins again");
    }
    serving.partsBegun += 1;
    // What changes all the time is read in one go.
    serving.parts = serving.partsBegun > PARTS_BEGUN_MAX ? undefined : new ReadParts(this.#node.gate.limits.partBytes);
    // Nothing may end between its parts.
    serving.clockMs = clockMs;
    return serving.parts;
  }

  /**
   * It had no effect: fetch what it needs, pin it, run it again - on the state as it is then, which is newer. What was
   * resident the first time may be gone by then; the pins gather until all is there.
   */
  #fetch(serving: Serving): void {
    mark("replica: read fetches its rows");
    const { machine, space } = this.#replica;
    serving.since ??= machine.applied.place;
    this.#fetching.add(serving);
    space.fetch(machine.reads.missing, (pins) => {
      // Not there any more: it was taken elsewhere.
      if (!this.#fetching.delete(serving)) return pins.release();
      serving.pinned ??= [];
      serving.pinned.push(pins);
      this.#begin(serving, this.#nowMs());
    });
  }

  /** It reads pages of keys, of one moment behind its turn: nothing has to be resident. */
  #readKeys(serving: Serving, nowMs: number): void {
    const { request, args } = serving.read;
    // As of other reads (`#try`).
    serving.clockMs = Math.min(serving.clockMs ?? nowMs, nowMs);
    this.#fetching.add(serving);
    this.#keyReads.read(request, args, serving.clockMs, (reply, undecided) => {
      // Not there any more: it was taken elsewhere.
      if (!this.#fetching.delete(serving)) return;
      if (undecided && !serving.stale) return this.#decide(serving);
      request.complete(reply);
    });
  }

  #decide(serving: Serving): void {
    if (!this.#replica.leads) return this.#reroute([release(serving)]);
    mark("replica: read waits for log time");
    serving.since ??= this.#replica.machine.applied.place;
    this.#undecided.push(serving);
    if (this.#undecided.length > 1) return;
    const reroute = (): void => this.#reroute(this.#takeUndecided());
    const complete = (reply: Reply): void => {
      if (reply.type === "error") return reroute();
      // In the middle of an entry: the state is whole again when `resume` is called.
      this.#decided = this.#decided.concat(this.#undecided);
      this.#undecided = [];
    };
    const request: Request = {
      spec: TIME,
      args: NO_ARGS,
      slot: NO_SLOT,
      redirect: false,
      stale: false,
      complete,
      giveBack: reroute,
    };
    this.#writer.submitWrite(request, NO_ARGS);
  }

  #reroute(reads: readonly Rerouted[]): void {
    if (reads.length > 0) this.#node.reroute(this.#replica.group, reads);
  }
}

function release(serving: Serving): Rerouted {
  // Most reads have none.
  if (serving.pinned !== undefined) for (const pins of serving.pinned) pins.release();
  serving.pinned = undefined;
  return serving.read;
}
