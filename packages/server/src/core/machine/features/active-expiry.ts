import { latin1Bytes, mark, type Slot } from "../../base/index.ts";
import type { Reply } from "../../command/index.ts";
import type { Turn } from "../../gate/index.ts";
import type { Ending, Ends, Pins, RowNeed, Space } from "../../store/index.ts";
import type { KeyCounts } from "../counts.ts";
import { InternalRequest, type JobReplica, type JobServices, type LeaderJob } from "../feature.ts";
import { EXPIRE_FIELDS, EXPIRE_KEY, encodeFieldsMax } from "../internal-commands.ts";

/** A shard's leader looks this often for keys that have ended and still take space. */
export const EXPIRY_SWEEP_MS = 1_000;
/** ... and this often from the first moment on, whatever it thinks to know. */
export const EXPIRY_FULL_SWEEP_MS = 60_000;
/** Keys that a leader removes at a time, at most once a tick: 10,000 a second for each shard. */
export const EXPIRY_BATCH_KEYS = 512;
/** ... and members of values, of all keys of a batch together. */
export const EXPIRY_BATCH_MEMBERS = 1_000;
/**
 * What the gate takes a batch for: one is under way on a node, and with the rests behind them its shards remove 20,000 keys a second together.
 * Faster, the disk is so busy with what was removed that now and then a client's write waits for more than 0.1 s.
 */
const BATCH_WORK_BYTES: number = 16 * 1024 * 1024;
/** Keys that ended so long ago are removed without asking the gate: more end than are removed otherwise. */
export const EXPIRY_LATE_MS: number = 15 * 60_000;

/** What active expiry reads of the shard's state. */
export interface ExpiryState {
  readonly space: Space;
  readonly counts: Pick<KeyCounts, "expiring" | "withEnds">;
  /** A hint for prefetching: the rows that are not in memory and that deleting the hash's fields expired by `clockMs` will need. */
  missingForFields(slot: Slot, key: Uint8Array, fieldsMax: number, clockMs: number): readonly RowNeed[];
}

/**
 * Gives back the space of keys that have ended and that nobody asks for, or of members of values. Whether one is seen never depends on it:
 * log time decides that. The leader finds them by the store's index, a batch at a time and at most one each tick, and removes
 * them through the log; the entry looks again whether they have ended.
 *
 * What clients write meanwhile is applied behind the entry. So its rows are fetched before it is proposed, and the gate admits it like
 * any write that costs much.
 *
 * A sweep begins where the one before may have missed something. LevelDB keeps what was deleted as markers until it
 * compacts, and beginning at the first moment each time would step over all of them. What is in the index lately was
 * written after the last flush that the former sweep saw, so at a later log time, and ends after that.
 */
export class ActiveExpiry implements LeaderJob, Turn {
  readonly #node: JobServices;
  readonly #replica: JobReplica;
  readonly #state: ExpiryState;
  readonly #what: Ends;
  /** Where the sweep under way continues; undefined: none is. */
  #next: number | Ending | undefined;
  #beginMs = 0;
  /** Log time of what the store has durably flushed, now and when the sweep under way began. */
  #flushedMs = 0;
  #flushedAtBeginMs = 0;
  #sweptMs = Number.NEGATIVE_INFINITY;
  #fullSweepMs = Number.NEGATIVE_INFINITY;
  /** A batch is looked for, waits at the gate, or is under way. */
  #busy = false;
  /** What waits at the gate. */
  #batch: Batch | undefined;
  /** Keys whose values have more members that have ended. */
  #unfinished: Ending[] = [];
  /** Numbers the leaderships: what an earlier one asked for is nothing to the next. */
  #reign = 0;

  constructor(node: JobServices, replica: JobReplica, state: ExpiryState, what: Ends) {
    this.#what = what;
    this.#node = node;
    this.#state = state;
    this.#replica = replica;
  }

  /** The store has durably flushed the state as of this log time. */
  flushed(logTimeMs: number): void {
    this.#flushedMs = logTimeMs;
  }

  leadershipLost(): void {
    this.#reign += 1;
    this.#next = undefined;
    this.#beginMs = 0;
    this.#fullSweepMs = Number.NEGATIVE_INFINITY;
    this.#busy = false;
    this.#unfinished = [];
    if (this.#batch !== undefined) release(this.#batch);
    this.#batch = undefined;
  }

  get #mayRemove(): boolean {
    const { counts } = this.#state;
    const count = this.#what === "keys" ? counts.expiring : counts.withEnds;
    return this.#node.activeExpiry && this.#replica.accepts && count > 0 && !this.#node.store.full;
  }

  tick(nowMs: number): void {
    if (this.#busy || !this.#mayRemove) return;
    if (this.#unfinished.length > 0) {
      const endings = this.#unfinished;
      this.#unfinished = [];
      this.#busy = true;
      return this.#prepare({ endings, pins: [] });
    }
    if (this.#next === undefined) {
      if (nowMs - this.#sweptMs < EXPIRY_SWEEP_MS) return;
      this.#begin(nowMs);
    }
    this.#busy = true;
    this.#find();
  }

  #begin(nowMs: number): void {
    this.#sweptMs = nowMs;
    if (nowMs - this.#fullSweepMs >= EXPIRY_FULL_SWEEP_MS) {
      this.#fullSweepMs = nowMs;
      this.#beginMs = 0;
    }
    this.#next = this.#beginMs;
    this.#flushedAtBeginMs = this.#flushedMs;
  }

  #find(): void {
    const reign = this.#reign;
    const untilMs = Math.floor(this.#node.env.wallMs());
    const { space } = this.#state;
    this.#node.store.ended(space, this.#what, this.#next ?? 0, untilMs, EXPIRY_BATCH_KEYS, (endings) => {
      if (this.#reign === reign) this.#found(space, endings);
    });
  }

  #found(space: Space, endings: readonly Ending[]): void {
    this.#next = endings.length < EXPIRY_BATCH_KEYS ? undefined : endings.at(-1);
    if (this.#next === undefined) {
      this.#beginMs = this.#flushedAtBeginMs;
      this.#sweptMs = this.#node.env.monotonicMs();
    }
    if (endings.length === 0) {
      this.#busy = false;
      return;
    }
    const needs = endings.map(({ slot, key }) => ({ slot, key, headOnly: this.#what === "keys" }));
    this.#fetch({ endings, pins: [] }, needs);
  }

  #fetch(batch: Batch, needs: readonly RowNeed[]): void {
    const reign = this.#reign;
    this.#state.space.fetch(
      needs,
      (pins) => {
        batch.pins.push(pins);
        if (this.#reign === reign) this.#prepare(batch);
        else release(batch);
      },
      "background",
    );
  }

  /** Which pages members are in, only their keys' rows tell, and pages above them. */
  #prepare(batch: Batch): void {
    const { endings } = batch;
    const clockMs = Math.floor(this.#node.env.wallMs());
    const missing =
      this.#what === "keys"
        ? []
        : endings.flatMap(({ slot, key }) =>
            this.#state.missingForFields(slot, latin1Bytes(key), membersOfEach(endings), clockMs),
          );
    if (missing.length > 0) return this.#fetch(batch, missing);
    this.#batch = batch;
    this.takeTurn();
  }

  get client(): this {
    return this;
  }

  /** The batch begins, or waits at the gate. */
  takeTurn(): boolean {
    const batch = this.#batch;
    // Its leadership is over since it asked.
    if (batch === undefined) return true;
    const { env, gate } = this.#node;
    const isLate = env.wallMs() - (batch.endings[0] as Ending).endsAtMs > EXPIRY_LATE_MS;
    if (!isLate && !gate.begin(this, BATCH_WORK_BYTES)) return true;
    this.#batch = undefined;
    this.#remove(batch, isLate ? 0 : BATCH_WORK_BYTES);
    return true;
  }

  #remove(batch: Batch, workBytes: number): void {
    const { endings } = batch;
    const isAboutKeys = this.#what === "keys";
    mark(isAboutKeys ? "replica: keys that have ended are removed" : "replica: members that have ended are removed");
    const reign = this.#reign;
    let open = endings.length;
    let all = true;
    const answered = (done: boolean): void => {
      open -= 1;
      all &&= done;
      if (open > 0) return;
      release(batch);
      if (workBytes > 0) this.#node.gate.end(workBytes);
      if (this.#reign !== reign) return;
      // Some may be there still: the next sweep begins at the first moment again.
      if (!all) this.#fullSweepMs = Number.NEGATIVE_INFINITY;
      this.#busy = false;
    };
    const more = isAboutKeys ? [] : [encodeFieldsMax(membersOfEach(endings))];
    for (const ending of endings) {
      const args = [latin1Bytes(ending.key), ...more];
      const complete = (reply?: Reply): void => {
        if (this.#reign === reign && reply?.type === "integer" && reply.value !== 0) this.#unfinished.push(ending);
        answered(reply !== undefined && reply.type !== "error");
      };
      this.#replica.submitWrite(
        new InternalRequest(isAboutKeys ? EXPIRE_KEY : EXPIRE_FIELDS, args, complete, ending.slot),
        args,
      );
    }
  }
}

/** Keys that have ended, or whose members have, with their rows in memory. */
interface Batch {
  readonly endings: readonly Ending[];
  readonly pins: Pins[];
}

function release({ pins }: Batch): void {
  for (const one of pins.splice(0)) one.release();
}

/** So many members are removed of each of these at a time. */
const membersOfEach = ({ length }: readonly Ending[]): number => Math.floor(EXPIRY_BATCH_MEMBERS / length);
