import { createHash } from "node:crypto";

/** One way to fail one I/O call. */
export interface Fault {
  /** Describes the call, such as `rename` or `redis db3 SCAN`. */
  readonly call: string;
  /** Calls are counted by their description, from 0, because the order of concurrent calls varies between runs. */
  readonly occurrence: number;
  readonly kind: string;
}

/** Decides which call of one run fails, and lists the faults that the run has offered. */
export class FaultPlan {
  readonly offered: Fault[] = [];
  readonly counts = new Map<string, number>();
  isInjected = false;
  readonly #fault: Fault | undefined;

  constructor(fault?: Fault) {
    this.#fault = fault;
  }

  /** Announces a call that can fail in these ways. Returns the way in which it must fail, if any. */
  next<Kind extends string>(call: string, kinds: readonly Kind[]): Kind | undefined {
    const occurrence = this.counts.get(call) ?? 0;
    this.counts.set(call, occurrence + 1);
    if (this.#fault === undefined) for (const kind of kinds) this.offered.push({ call, occurrence, kind });
    if (this.#fault?.call !== call || this.#fault.occurrence !== occurrence) return undefined;
    this.isInjected = true;
    return this.#fault.kind as Kind;
  }
}

export type Method = (...args: unknown[]) => unknown;

/** Replaces a method, and returns a function that restores it. Unlike a spy, it does not keep the calls' arguments. */
export function replace(owner: object, name: string, wrap: (original: Method) => Method): () => void {
  const original = Reflect.get(owner, name) as Method;
  Reflect.set(owner, name, Object.assign(wrap(original), original));
  return () => void Reflect.set(owner, name, original);
}

export const nameOf = ({ call, occurrence, kind }: Fault): string => `${call} #${occurrence}, ${kind}`;

/** Draws faults by the seed of the property tests. It takes one for each description before it takes a second one. */
export function sample(faults: readonly Fault[], count: number): Fault[] {
  const seed = process.env["SHERD_PROPERTY_SEED"] ?? "";
  const drawn = new Map<string, number>();
  return faults
    .map((fault) => ({
      fault,
      order: createHash("sha1")
        .update(seed + nameOf(fault))
        .digest()
        .readUInt32BE(),
    }))
    .sort((one, other) => one.order - other.order)
    .map(({ fault }) => {
      const round = drawn.get(fault.call) ?? 0;
      drawn.set(fault.call, round + 1);
      return { fault, round };
    })
    .sort((one, other) => one.round - other.round)
    .slice(0, count)
    .map(({ fault }) => fault);
}
