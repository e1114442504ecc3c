import { assert, counterStart, coverageProbe, type PrefixId, prefixId } from "../../base/index.ts";
import type { Engine, RangeResult } from "../../env/index.ts";
import { prefixStart } from "./engine-format.ts";
import { RangeReader, READ_LIMITS } from "./range-reader.ts";

/** Half a span must last while the next span is sought. That is a prefix for each database of 2,048 replicas. */
const SPAN_PREFIXES = 2 ** 16;
const SPANS = 2 ** 32 / SPAN_PREFIXES;
/** The highest u32 is no prefix, but the upper bound of the last prefix's key range. */
const PREFIXES_END = 0xffff_ffff;

const spanOf = (prefix: number): number => Math.floor(prefix / SPAN_PREFIXES);

/** The first prefix of a new store. An old store of the simulator is about to leave its span. */
export const firstPrefix = (): PrefixId =>
  prefixId(Math.max(1, counterStart("key prefix", 12, 2 ** 32) - SPAN_PREFIXES / 2));

/**
 * Hands out key prefixes. Regular FLUSHDBs use up 32 bits within years, so the prefixes wrap around.
 *
 * They are divided into *spans*, and the prefixes from `next` to the end of its span are free. In the middle of a span,
 * the allocator moves on to the next span that has neither a prefix in use nor a row. It asks the engine for rows,
 * because those that were unreadable have stayed behind without a prefix record.
 */
export class PrefixAllocator {
  readonly #engine: Pick<Engine, "range">;
  /** The prefixes that have a record, or may get one. */
  readonly #inUse: Set<PrefixId>;
  #next: PrefixId;
  #isSeeking = false;
  #isStopped = false;

  constructor(engine: Pick<Engine, "range">, next: PrefixId, inUse: readonly PrefixId[]) {
    this.#engine = engine;
    this.#next = next;
    this.#inUse = new Set(inUse);
  }

  get next(): PrefixId {
    return this.#next;
  }

  /** An earlier release may have stopped at the end of a span, so nothing may be allocated before `done` is called. */
  open(done: () => void): void {
    if (this.#isHalfUsed) this.#seekAfter(spanOf(this.#next), done);
    else done();
  }

  stop(): void {
    this.#isStopped = true;
  }

  allocate(): PrefixId {
    const prefix = this.#next;
    assert(spanOf(prefix + 1) === spanOf(prefix), "a free span of key prefixes is found in time");
    this.#next = prefixId(prefix + 1);
    this.#inUse.add(prefix);
    if (this.#isHalfUsed && !this.#isSeeking) this.#seekAfter(spanOf(prefix));
    return prefix;
  }

  /** Call this when the deletion of the prefix's record is durable. */
  release(prefix: PrefixId): void {
    this.#inUse.delete(prefix);
  }

  get #isHalfUsed(): boolean {
    return this.#next % SPAN_PREFIXES >= SPAN_PREFIXES / 2;
  }

  #seekAfter(previous: number, done?: () => void): void {
    if (this.#isStopped) return;
    this.#isSeeking = true;
    // Span 0 is left out, because it has the store's own rows.
    const span = (previous % (SPANS - 1)) + 1;
    const first = span * SPAN_PREFIXES;
    const bounds = { from: prefixStart(first), to: prefixStart(Math.min(first + SPAN_PREFIXES, PREFIXES_END)) };
    const isInUse = [...this.#inUse].some((prefix) => spanOf(prefix) === span);
    const reader = new RangeReader(this.#engine, { ...READ_LIMITS, ...bounds, rowsMax: 1, values: false });
    const onRange = ({ rows, complete, corruption }: RangeResult): void => {
      if (this.#isStopped) return;
      if (isInUse || rows.length > 0 || corruption !== undefined) return this.#seekAfter(span, done);
      if (!complete) return reader.next(onRange);
      coverageProbe("store: new span of key prefixes");
      this.#next = prefixId(first);
      this.#isSeeking = false;
      done?.();
    };
    reader.next(onRange);
  }
}
