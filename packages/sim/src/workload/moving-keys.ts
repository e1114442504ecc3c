import { type Seen, showReply } from "../checkers/model/index.ts";
import { multi, type Program, send, sendOne, type WorkloadOptions, watchAndRead } from "../transactions/index.ts";
import { type Random, Violation } from "../world/index.ts";

const INCREMENTS_PER_PIPELINE = 8;
/** The time between two increments, in powers of two of a millisecond. */
const GAP_EXPONENTS: Readonly<Record<"copy" | "handover", readonly [number, number]>> = {
  copy: [2, 6],
  handover: [-1, 3],
};
/** A list of this size has several pages, and stays within the tiny limits for commands. */
const ELEMENTS = 12;
/** Long elements have overflow pages, so garbage collection must read the pages that refer to them. */
const ELEMENT_BYTES = [700, 700, 700, 1_500] as const;
const DELETE_PROBABILITY = 0.3;
/** The bases of other clients' sessions are multiples of 2^31. */
const SESSION_BASE = 1.25 * 2 ** 32;

/** What the clients know about the moves of their slot. */
export interface SlotMoves {
  /** Whether a coordinator is copying the slot. */
  isMoving(): boolean;
  /** The number of its handovers so far. */
  handovers(): number;
  /** Throws a `Violation` unless the WATCH of an unchanged key, which was sent at the moment `since`, has ended. */
  checkAbort(key: string, since: number): void;
  /** Whether the clients should end their work without waiting for another move. */
  isStopped(): boolean;
}

/**
 * Workloads on the keys of one slot, which write while that slot is being copied and check the result afterwards. Each
 * key has one client, so each reply is predictable.
 */
export class MovingKeys {
  readonly #options: WorkloadOptions;
  readonly #tag: string;
  readonly #moves: SlotMoves;
  /** `unknown` counts the increments with an unknown outcome that no reply has accounted for. */
  readonly #counters = { copy: { value: 0, unknown: 0 }, handover: { value: 0, unknown: 0 } };
  #lists = 0;
  #elements = 0;
  #sessions = 0;
  #markers = 0;
  #watches = 0;

  constructor(options: WorkloadOptions, tag: string, moves: SlotMoves) {
    this.#options = options;
    this.#tag = tag;
    this.#moves = moves;
  }

  readonly #isDue = (): boolean => this.#moves.isMoving() || this.#moves.isStopped();
  readonly #isIdle = (): boolean => !this.#moves.isMoving() || this.#moves.isStopped();

  /** Returns a condition that holds from the slot's next handover on. */
  #nextHandover(): () => boolean {
    const before = this.#moves.handovers();
    return () => this.#moves.handovers() > before || this.#moves.isStopped();
  }

  /**
   * Increments a counter without waiting for replies. Each increment must count once, and in the order of sending. A burst
   * that begins with the commit of a handover meets the moment at which its node learns of the new owner.
   */
  *increment(random: Random, begins: "copy" | "handover"): Program {
    const [key, counter] = [`${this.#tag}counter:${begins}`, this.#counters[begins]];
    const requests = Array.from({ length: INCREMENTS_PER_PIPELINE }, () => [["incr", key]]);
    const when = begins === "copy" ? this.#isDue : this.#nextHandover();
    const gapMs = 2 ** random.between(...GAP_EXPONENTS[begins]);
    const results = yield* send(this.#options, requests, { when, gapMs });
    counter.unknown += results.filter(({ outcome }) => outcome === "unknown").length;
    for (const result of results) {
      if (result.outcome !== "done") continue;
      const skipped = Number(result.reply) - counter.value - 1;
      if (!(skipped >= 0 && skipped <= counter.unknown)) {
        const unknown = `${counter.unknown} increments have an unknown outcome`;
        throw broken(`${key} went from ${counter.value} to ${showReply(result.reply)}, and ${unknown}`);
      }
      counter.value += skipped + 1;
      counter.unknown -= skipped;
    }
  }

  /**
   * Creates a list of several pages, changes it during a move, and reads it afterwards. Some lists are deleted during the
   * move, so that their pages await garbage collection at the handover.
   */
  *editList(random: Random): Program {
    this.#lists += 1;
    const key = `${this.#tag}list:${this.#lists}`;
    const list = Array.from({ length: ELEMENTS }, () => this.#nextElement());
    const isOver = this.#nextHandover();
    const when = (): boolean => this.#moves.isMoving() || isOver();
    const deletes = random.chance(DELETE_PROBABILITY);
    let result = yield* sendOne(this.#options, [["rpush", key, ...list]]);
    while (result.outcome === "done" && !isOver()) {
      const at = random.below(ELEMENTS);
      list[at] = this.#nextElement();
      result = yield* sendOne(this.#options, [["lset", key, String(at), list[at]]], { when });
      if (deletes) break;
    }
    if (result.outcome === "done" && !deletes) {
      result = yield* sendOne(this.#options, [["lrange", key, "0", "-1"]]);
      if (result.outcome === "done") this.#checkList(key, list, result.reply);
    }
    yield* sendOne(this.#options, [["del", key]]);
  }

  #nextElement(): string {
    this.#elements += 1;
    return String(this.#elements).padEnd(ELEMENT_BYTES[this.#elements % ELEMENT_BYTES.length] as number);
  }

  #checkList(key: string, expected: readonly string[], found: Seen): void {
    this.#options.count("moving keys: list checked");
    const show = (list: readonly Seen[]): string => list.map((element) => String(element).trim()).join();
    if (Array.isArray(found) && found.join() === expected.join()) return;
    throw broken(`${key} has [${show([found].flat())}] instead of [${show(expected)}]`);
  }

  /** Sends a write in its own session before or during a move, and again after the handover, as if the reply had been lost. */
  *retry(random: Random): Program {
    this.#sessions += 1;
    const [key, base] = [`${this.#tag}retried`, SESSION_BASE + this.#sessions * 2 ** 32];
    const opened = yield* sendOne(this.#options, [["sherd.open", key, String(base)]]);
    if (opened.outcome !== "done") return;
    const request = [["sherd.once", ...[opened.reply, base + 1, base + 1].map(String), "incr", key]];
    const first = yield* sendOne(this.#options, request, random.chance(0.3) ? { when: this.#isDue } : {});
    yield* sendOne(this.#options, [["get", key]], { when: this.#nextHandover() });
    // Until its node knows the new owner, the former one answers the retry. It does know by the time of the next move.
    const second = yield* sendOne(this.#options, request, random.chance(0.8) ? { when: this.#isDue } : {});
    if (first.outcome !== "done" || second.outcome !== "done") return;
    this.#options.count("moving keys: retry checked");
    if (first.reply === second.reply) return;
    throw broken(`INCR ${key} replied ${JSON.stringify(first.reply)}, and its retry ${JSON.stringify(second.reply)}`);
  }

  /** Watches a key of another slot during a move. EXEC must commit, unless that slot has moved too. */
  *watch(): Program {
    this.#watches += 1;
    const key = `bystander:${this.#watches}`;
    const written = yield* sendOne(this.#options, [["set", key, "1"]], { when: this.#isDue });
    const since = this.#options.moment();
    if (written.outcome !== "done" || (yield* watchAndRead(this.#options, [key], [])) === undefined) return;
    const result = yield* sendOne(this.#options, multi([["del", key]]), { when: this.#isIdle, continues: true });
    if (result.outcome === "done" && result.reply === null) this.#moves.checkAbort(key, since);
  }

  /** Writes one new key between two handovers. Nothing overwrites it, so the checker of rows notices if it is lost. */
  *writeMarker(): Program {
    const how = this.#markers === 0 ? {} : { when: this.#nextHandover() };
    yield* sendOne(this.#options, [["set", `${this.#tag}marker:${this.#markers}`, "1"]], how);
    this.#markers += 1;
  }
}

const broken = (detail: string): Violation => new Violation("every write to a moving slot takes effect once", detail);
