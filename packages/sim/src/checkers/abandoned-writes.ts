import type { Verdict } from "../excuses/index.ts";
import { Violation } from "../world/index.ts";

const ORDER = "an abandoned write never takes effect after a later one";
const ONCE = "a write through a proxy takes effect once";

/** One write on one key, through one proxy. A client's resend is another write. All times are moments. */
export interface KeyWrite {
  /** A unique name. Unless the write is a pop, it adds this name to the end of the key's value. */
  readonly name: string;
  readonly isPop: boolean;
  /**
   * The write blocks. A proxy cannot order such a write with those of a client that still seems to be connected, so the
   * rule applies from the moment at which the close reaches the proxy.
   */
  readonly needsNotice: boolean;
  /**
   * The write is a script that declares only another key of the slot. The rule then covers only a write in doubt. That is
   * one at which its client has timed out, and any other that may still run once the proxy has closed its own side.
   */
  readonly isUndeclared?: boolean;
  readonly sent: number;
  isAcknowledged: boolean;
  /** The client had waited long for this write, and for no earlier one, when it left. */
  hasTimedOut?: boolean;
  /** When the write was acknowledged. */
  answered?: number;
  /** The element that an acknowledged pop has returned. */
  popped?: string;
  /** When the client closed its connection without a reply, when the proxy was told, and when that closed its side. */
  abandoned?: { readonly closed: number; readonly noticed: number; readonly finished?: number };
}

export interface KeyHistory {
  readonly key: string;
  readonly writes: readonly KeyWrite[];
  /** The names in the key's final value, in their order. */
  readonly names: readonly string[];
  /** Decides whether something that happened to the key between two moments explains the anomaly. */
  readonly judge: (anomaly: "lost write" | "lost order", since: number, until: number) => Verdict;
}

function mustPrecede({ abandoned, needsNotice, isUndeclared, hasTimedOut }: KeyWrite, later: KeyWrite): boolean {
  if (abandoned === undefined) return false;
  const isAnyUndeclared = isUndeclared === true || later.isUndeclared === true;
  if (isAnyUndeclared && hasTimedOut !== true)
    return later.sent > Math.max(abandoned.noticed, abandoned.finished ?? Number.POSITIVE_INFINITY);
  return later.sent > (needsNotice || later.needsNotice || isAnyUndeclared ? abandoned.noticed : abandoned.closed);
}

/** Checks that no write took effect twice, was lost, or took effect after one that was sent after its client had left. */
export function checkAbandonedWrites({ key, writes, names, judge }: KeyHistory): void {
  const missing = new Set<string>();
  const isExcused = (...incident: Parameters<typeof judge>): boolean => {
    const verdict = judge(...incident);
    if (!verdict.isAllowed) missing.add(verdict.detail);
    return verdict.isAllowed;
  };
  const isOrdered = (write: KeyWrite, later: KeyWrite): boolean =>
    mustPrecede(write, later) && !isExcused("lost order", write.sent, later.answered ?? Number.POSITIVE_INFINITY);
  const broken = (invariant: string, detail: string): Violation =>
    new Violation(invariant, [detail, ...missing].join("\n"));

  const seen = [...names, ...writes.flatMap(({ popped }) => popped ?? [])];
  const extra = seen.find((name, at) => seen.indexOf(name) !== at || !writes.some((write) => write.name === name));
  if (extra !== undefined) throw broken(ONCE, `${key} got ${extra} more often than it was sent: ${seen.join()}`);
  const lost = writes
    .filter(({ isPop, isAcknowledged, name }) => !isPop && isAcknowledged && !seen.includes(name))
    .filter(({ sent }) => !isExcused("lost write", sent, Number.POSITIVE_INFINITY));
  const pops = writes.filter(({ isPop, isAcknowledged }) => isPop && !isAcknowledged);
  const loss = `${key} has lost ${lost.map(({ name }) => name).join()}, and its pops without a result are [${pops.map(({ name }) => name).join()}]`;
  if (lost.length > pops.length) throw broken(ONCE, loss);
  missing.clear();

  // Each lost element needs a pop of its own. Those with the fewest possible pops get theirs first.
  const choices = lost.map((push) => pops.filter((pop) => !isOrdered(pop, push)).length);
  if (choices.sort((left, right) => left - right).some((count, at) => count <= at)) throw broken(ORDER, loss);
  missing.clear();
  const applied = names.flatMap((name) => writes.filter((write) => write.name === name));
  for (const [at, write] of applied.entries()) {
    const later = applied.slice(0, at).find((other) => isOrdered(write, other));
    if (later !== undefined)
      throw broken(ORDER, `${key} has the abandoned ${write.name} after ${later.name}: ${names.join()}`);
  }
}
