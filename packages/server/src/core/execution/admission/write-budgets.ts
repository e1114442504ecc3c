import { assert, coverageProbe, type GroupId } from "../../base/index.ts";
import type { ScheduledWork } from "./fair-queue.ts";

/**
 * A budget ends after this many ticks of use without a renewal, which is 2 s. A leader that has failed, or that runs a
 * release without budgets, therefore slows nobody for long. An unused budget stays, so that it limits the next burst.
 */
export const BUDGET_TICKS = 40;
/**
 * A client may have this many times as many writes in flight as the budget has left (dynamic thresholds; Choudhury and
 * Hahne 1998). One pipeline can use four fifths of the budget, and pipelines together leave room for a newcomer.
 */
const CLIENT_SHARE_FACTOR = 4;
/** A write whose client and kind have nothing in flight needs no turn. The budget is exceeded by at most this many. */
const QUIET_WRITES_MAX = 4;
/** The first and smallest window of a kind of write. */
const WINDOW_WRITES_MIN = 32;
/** Kinds whose numbers are equal modulo this prime share a window, because clients can send any number of scripts. */
const KINDS_MAX = 1_021;

type Waiter = Pick<ScheduledWork, "runTimeSlice">;

/** What the owner of an admitted write holds. It must call `end` once, when the shard is done with the write. */
export interface AdmittedWrite {
  end(): void;
}

/**
 * The writes of one kind, which is a command or a script. A budget that was measured with cheap writes says nothing
 * about others, so each kind also has a window. As in TCP's slow start, a window that is used doubles with each round
 * trip. The leader has then measured the kind before many of its writes are in the log.
 */
class Kind {
  window: number = WINDOW_WRITES_MIN;
  inFlight = 0;
  /** The clients that wait, in the order of their turns. */
  readonly waiting: Set<Waiter> = new Set();
  readonly #onEnd: (kind: Kind) => void;

  constructor(onEnd: (kind: Kind) => void) {
    this.#onEnd = onEnd;
  }

  onWriteEnded(): void {
    // The writes of a full window end together, so the clients that wait for it show that it was used.
    if (this.waiting.size > 0 || 2 * this.inFlight > this.window) this.window += 1;
    this.inFlight -= 1;
    this.#onEnd(this);
  }
}

class Write implements AdmittedWrite {
  #kind: Kind | undefined;

  constructor(kind: Kind) {
    this.#kind = kind;
  }

  end(): void {
    const kind = this.#kind;
    assert(kind !== undefined, "an admitted write ends once");
    this.#kind = undefined;
    kind.onWriteEnded();
  }
}

/** Limits the writes that this node's clients have in flight to one shard. */
export class WriteBudget {
  #writesMax: number = Number.POSITIVE_INFINITY;
  #ticksLeft = 0;
  #inFlight = 0;
  #isUsed = false;
  readonly #kinds: Map<number, Kind> = new Map();
  /** The kinds with waiting clients, in the order of their turns. A crowd thus delays other kinds by only one turn. */
  readonly #waiting: Set<Kind> = new Set();
  /** The kinds with a write that has passed the waiting ones. Those writes take no room, or the others could starve. */
  readonly #quietKinds: Set<Kind> = new Set();
  /** The client whose turn it is, and the writes that it may still start in that turn. */
  #current: Waiter | undefined;
  #turnWritesLeft = 0;
  readonly #onResumable: (budget: WriteBudget) => void;

  /** `onResumable` asks for a call of `resume`. */
  constructor(onResumable: (budget: WriteBudget) => void) {
    this.#onResumable = onResumable;
  }

  /**
   * Admits a write of a client that has `clientInFlight` commands in flight. If the result is undefined, the client's
   * `runTimeSlice` is called when it should ask again. `kindNumber` is any integer that identifies the kind.
   */
  admit(kindNumber: number, client: Waiter, clientInFlight: number): AdmittedWrite | undefined {
    const kind = this.#kindOf(kindNumber);
    const isInTurn = client === this.#current ? this.#turnWritesLeft > 0 : this.#waiting.size === 0;
    const hasRoom = clientInFlight < CLIENT_SHARE_FACTOR * this.#room && this.#fitsWindow(kind);
    if (isInTurn && hasRoom) return this.#begin(kind);
    const isQuiet = clientInFlight === 0 && kind.inFlight === 0 && kind.waiting.size === 0;
    if (isQuiet && this.#quietKinds.size < QUIET_WRITES_MAX) {
      this.#quietKinds.add(kind);
      return this.#begin(kind);
    }
    coverageProbe("admission: write waits for its shard's budget");
    kind.waiting.add(client);
    this.#waiting.add(kind);
    // A client in its turn gets further only when a write ends.
    if (client !== this.#current && hasRoom) this.#onResumable(this);
    return undefined;
  }

  /** Counts a write that does not wait for this budget. */
  count(kindNumber: number): AdmittedWrite {
    return this.#begin(this.#kindOf(kindNumber));
  }

  #kindOf(kindNumber: number): Kind {
    const number = Math.abs(kindNumber) % KINDS_MAX;
    let kind = this.#kinds.get(number);
    if (kind === undefined) {
      kind = new Kind(this.#onEnd);
      this.#kinds.set(number, kind);
    }
    return kind;
  }

  #begin(kind: Kind): AdmittedWrite {
    kind.inFlight += 1;
    this.#inFlight += 1;
    this.#turnWritesLeft -= 1;
    this.#isUsed = true;
    return new Write(kind);
  }

  readonly #onEnd = (kind: Kind): void => {
    if (this.#quietKinds.size > 0) this.#quietKinds.delete(kind);
    this.#inFlight -= 1;
    if (this.hasWaiters) this.#onResumable(this);
  };

  get #room(): number {
    return this.#writesMax - this.#inFlight + this.#quietKinds.size;
  }

  #fitsWindow(kind: Kind): boolean {
    return kind.inFlight < kind.window || this.#ticksLeft === 0;
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  get waitingClients(): number {
    let count = 0;
    for (const kind of this.#waiting) count += kind.waiting.size;
    return count;
  }

  get isIdle(): boolean {
    return this.#inFlight === 0 && !this.hasWaiters;
  }

  limit(writesMax: number): void {
    this.#writesMax = writesMax;
    this.#ticksLeft = BUDGET_TICKS;
    // A slow kind keeps its small window when cheap writes raise the budget again.
    for (const kind of this.#kinds.values())
      if (kind.inFlight > 0) kind.window = Math.max(WINDOW_WRITES_MIN, Math.min(kind.window, writesMax));
    if (this.hasWaiters) this.#onResumable(this);
  }

  /** Gives the kinds with waiting clients equal shares of the room. */
  resume(): void {
    const kinds = [...this.#waiting];
    for (const [at, kind] of kinds.entries()) {
      if (this.#room <= 0) return;
      this.#resumeKind(kind, Math.ceil(this.#room / (kinds.length - at)));
      this.#waiting.delete(kind);
      if (kind.waiting.size > 0) this.#waiting.add(kind);
    }
  }

  /** Gives the kind's clients equal shares of `room`, oldest first. A client that has had its turn queues again. */
  #resumeKind(kind: Kind, room: number): void {
    const { waiting } = kind;
    const [first] = waiting;
    const inFlightMax = this.#inFlight + room;
    for (let left = waiting.size; left > 0 && this.#inFlight < inFlightMax && this.#fitsWindow(kind); left -= 1) {
      const [client] = waiting as Iterable<Waiter> as [Waiter];
      waiting.delete(client);
      this.#current = client;
      this.#turnWritesLeft = Math.ceil((inFlightMax - this.#inFlight) / left);
      client.runTimeSlice(Number.POSITIVE_INFINITY);
    }
    // The first client has found the most room, so it comes last in the next round.
    if (this.#current !== undefined && waiting.delete(first as Waiter)) waiting.add(first as Waiter);
    this.#current = undefined;
  }

  tick(): void {
    if (this.#ticksLeft > 0 && (this.#isUsed || this.#inFlight > 0)) {
      this.#ticksLeft -= 1;
      if (this.#ticksLeft === 0) this.#writesMax = Number.POSITIVE_INFINITY;
    }
    this.#isUsed = false;
    // The budget may have ended, and so may a client's commands to other shards, which count against its limit.
    if (this.hasWaiters) this.#onResumable(this);
  }
}

/**
 * The budgets that the shards' leaders have given this node. A write in the log delays all later reads and writes of its
 * shard, so a backlog has to wait before the log. It waits here, on its client's node, where it keeps its order and no
 * timeout runs. A shard without a budget has no limit.
 */
export class WriteBudgets {
  readonly #env: { requestIteration(): void };
  readonly #budgets: Map<GroupId, WriteBudget> = new Map();
  #resumable: Set<WriteBudget> = new Set();

  constructor(env: { requestIteration(): void }) {
    this.#env = env;
  }

  of(group: GroupId): WriteBudget {
    let budget = this.#budgets.get(group);
    if (budget === undefined) {
      budget = new WriteBudget(this.#onResumable);
      this.#budgets.set(group, budget);
    }
    return budget;
  }

  /** Forgets the idle budgets of removed shards, if there are more budgets than `shards`. */
  keepOnly(shards: readonly { readonly group: GroupId }[]): void {
    if (this.#budgets.size <= shards.length) return;
    const groups = new Set(shards.map(({ group }) => group));
    for (const [group, budget] of this.#budgets) if (budget.isIdle && !groups.has(group)) this.#budgets.delete(group);
  }

  readonly #onResumable = (budget: WriteBudget): void => {
    if (this.#resumable.size === 0) this.#env.requestIteration();
    this.#resumable.add(budget);
  };

  get hasWork(): boolean {
    return this.#resumable.size > 0;
  }

  /** Call this in each event-loop iteration with `hasWork`, after entries have been applied. */
  runIteration(): void {
    const budgets = this.#resumable;
    this.#resumable = new Set();
    for (const budget of budgets) budget.resume();
  }

  tick(): void {
    for (const budget of this.#budgets.values()) budget.tick();
  }

  get hasWaiters(): boolean {
    for (const budget of this.#budgets.values()) if (budget.hasWaiters) return true;
    return false;
  }

  /** A client counts once for each budget that it waits for. */
  get waitingClients(): number {
    let count = 0;
    for (const budget of this.#budgets.values()) count += budget.waitingClients;
    return count;
  }
}
