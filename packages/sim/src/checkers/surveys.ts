import { Violation } from "../world/index.ts";
import { type Command, isRead, type Operation } from "./history.ts";

/** The result of a complete SCAN or of a DBSIZE. */
export interface Survey {
  readonly client: string;
  readonly began: number;
  readonly ended: number;
  /** The keys that a SCAN returned over all its calls, or the count that DBSIZE returned. */
  readonly seen: ReadonlySet<string> | number;
  /** Tells which keys the SCAN had to return. The default is all. */
  readonly covers?: (key: string) => boolean;
}

/** What an operation implies about the existence of one key. */
interface Event {
  readonly began: number;
  readonly ended: number;
  /** Whether the key exists after the operation takes effect. Undefined if that is unknown. */
  readonly there: boolean | undefined;
  /** Whether the operation certainly took effect and had the result `there`. */
  readonly certain: boolean;
}

/** The initial state: a key does not exist before its first operation. */
const NEVER: Event = { began: 0, ended: 0, there: false, certain: true };

/**
 * Checks SCAN and DBSIZE. A SCAN must return every key that exists throughout the scan, and no key that is absent
 * throughout. DBSIZE must count at least the former keys, and at most all but the latter. A key's state is derived from
 * the operations that completed earlier and those that may have taken effect since. The keys in `others` have no
 * history, and may exist at any time.
 */
export function checkSurveys(
  histories: readonly (readonly Operation[])[],
  surveys: readonly Survey[],
  others: ReadonlySet<string> = new Set(),
): void {
  const keys = eventsByKey(histories);
  for (const { client, began, ended, seen, covers } of surveys) {
    let there = 0;
    let absent = 0;
    for (const [key, { history, events }] of keys) {
      const known = stateDuring(events, began, ended);
      if (known === true) there += 1;
      if (known === false) absent += 1;
      if (typeof seen === "number" || known === undefined || known === seen.has(key)) continue;
      if (known && covers?.(key) === false) continue;
      const what = known ? "missed a key that existed throughout" : "returned a key that did not exist";
      throw broken(`${client}, moments ${began} to ${ended}: SCAN ${what}: ${key}`, { history, moment: ended });
    }
    if (typeof seen !== "number") {
      for (const key of seen) {
        if (!keys.has(key) && !others.has(key)) throw broken(`${client}: SCAN saw ${key}, which no client wrote`);
      }
    } else if (seen < there || seen > keys.size - absent + others.size) {
      const range = `at least ${there}, at most ${keys.size - absent + others.size}`;
      throw broken(`${client}, moments ${began} to ${ended}: DBSIZE is ${seen}, but there are ${range}`);
    }
  }
}

const broken = (detail: string, where?: Violation["where"]): Violation =>
  new Violation("SCAN and DBSIZE match the existing keys", detail, { where });

/**
 * Returns true if the key exists throughout the interval, false if it is absent throughout, and undefined otherwise.
 */
function stateDuring(events: readonly Event[], from: number, to: number): boolean | undefined {
  let last = NEVER;
  for (const event of events) if (event.certain && event.ended < from && event.began > last.began) last = event;
  const sure = events.every(({ began, ended, there }) => began >= to || ended <= last.began || there === last.there);
  return sure ? last.there : undefined;
}

/** Groups the events by key. Each key belongs to exactly one history. */
function eventsByKey(histories: readonly (readonly Operation[])[]): Map<string, { history: string; events: Event[] }> {
  const keys = new Map<string, { history: string; events: Event[] }>();
  for (const operations of histories) {
    const history = operations.find(({ kind }) => kind !== "flush")?.key ?? "";
    for (const key of new Set(operations.flatMap((operation) => operation.keys))) {
      keys.set(key, { history, events: operations.flatMap((operation) => eventsOf(operation, key)) });
    }
  }
  return keys;
}

function eventsOf(operation: Operation, key: string): Event[] {
  if (operation.outcome === "refused") return [];
  const { began, ended } = operation;
  const done = operation.outcome === "done";
  if (operation.kind === "exec") {
    const changes = operation.commands.some((command) => !isRead(command) && command.keys.includes(key));
    return changes && !(done && operation.result === 0) ? [{ began, ended, there: undefined, certain: false }] : [];
  }
  if (operation.kind !== "flush" && !operation.keys.includes(key)) return [];
  if (isRead(operation)) {
    const there = done ? seenBy(operation, key) : undefined;
    return there === undefined ? [] : [{ began, ended, there, certain: true }];
  }
  if (operation.kind === "set") {
    if (done && operation.result === 0) return [];
    // The key may expire at any later time.
    if (operation.expiresMs !== undefined) return [{ began, ended: Infinity, there: undefined, certain: false }];
  }
  const there = operation.kind !== "del" && operation.kind !== "flush";
  return [{ began, ended, there, certain: done }];
}

function seenBy(read: Command, key: string): boolean | undefined {
  if (read.kind === "get") return read.result !== null;
  if (read.kind === "mget") return read.result[read.keys.indexOf(key)] !== null;
  return undefined;
}
