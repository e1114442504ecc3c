import type { RespValue } from "@sherd/client/protocol";
import { bytesEqual, latin1 } from "./bytes.ts";

export type Command = readonly (string | Uint8Array)[];

/** A connection. `call` rejects if the reply is an error, with that error's text. */
export interface Caller {
  call(command: Command): Promise<RespValue>;
}

export const bytesIn = (reply: RespValue): Uint8Array[] => reply as Uint8Array[];

export function pairsIn(reply: RespValue): [Uint8Array, Uint8Array][] {
  const items = bytesIn(reply);
  return items.flatMap((item, at) => (at % 2 === 0 ? [[item, items[at + 1] as Uint8Array]] : []));
}

export const PAGE_ROWS = 100;

export interface Page<Row> {
  readonly rows: readonly Row[];
  /** Reads the following page. Undefined on the last one. */
  readonly next: ReadPage<Row> | undefined;
  /** The cursor of a scan that is not complete. */
  readonly cursor?: string;
}

export type ReadPage<Row> = (caller: Caller) => Promise<Page<Row>>;

/** A search returns what it has found after this many calls, so that the user can decide whether it goes on. */
const SCAN_CALLS_MAX = 25;
/** A search examines this many names in each call, because few of them may match. */
const SEARCH_COUNT = 2_000;

export interface Scan<Item, Row> {
  /** The command up to the cursor. */
  readonly command: Command;
  /** The options that select items, such as MATCH. */
  readonly filter: Command;
  itemsIn(reply: RespValue): Item[];
  rowsOf(items: Item[], caller: Caller): Promise<Row[]> | Row[];
}

/** Pages through a command of the SCAN family. Items beyond a full page are carried over to the next. */
export function scanPages<Item, Row>(scan: Scan<Item, Row>, from?: string, carried: Item[] = []): ReadPage<Row> {
  return async (caller) => {
    let [cursor, items] = [from, carried];
    const count = `${scan.filter.length === 0 ? PAGE_ROWS : SEARCH_COUNT}`;
    for (let calls = 0; cursor !== "0" && items.length < PAGE_ROWS && calls < SCAN_CALLS_MAX; calls += 1) {
      const reply = await caller.call([...scan.command, cursor ?? "0", ...scan.filter, "COUNT", count]);
      const [next, found] = reply as [Uint8Array, RespValue];
      [cursor, items] = [latin1(next), items.concat(scan.itemsIn(found))];
    }
    const rest = items.slice(PAGE_ROWS);
    const rows = await scan.rowsOf(items.slice(0, PAGE_ROWS), caller);
    const next = cursor === "0" && rest.length === 0 ? undefined : scanPages(scan, cursor, rest);
    return { rows, next, ...(cursor !== undefined && cursor !== "0" && { cursor }) };
  };
}

/** A change of one key. */
export interface Change {
  /** The change is made only while this read has this reply, so it never overwrites what the user has not seen. */
  readonly guard?: { readonly read: Command; readonly reply: Uint8Array | number | null; readonly otherwise?: string };
  readonly writes: readonly Command[];
}

const CHANGED = "Another client has changed this in the meantime, so nothing was saved. Refresh, and try again.";

/** Makes the change atomically. The caller must use a connection for nothing else, and close it afterwards. */
export async function applyChange(caller: Caller, key: Uint8Array, { guard, writes }: Change): Promise<void> {
  if (guard === undefined && writes.length === 1) return void (await caller.call(writes[0] as Command));
  if (guard !== undefined) {
    await caller.call(["WATCH", key]);
    const reply = await caller.call(guard.read);
    const expected = guard.reply;
    const isSame =
      reply instanceof Uint8Array && expected instanceof Uint8Array ? bytesEqual(reply, expected) : reply === expected;
    if (!isSame) throw new Error(guard.otherwise ?? CHANGED);
  }
  // Each reply is awaited, because the writes would run one by one if the user may not run MULTI.
  await caller.call(["MULTI"]);
  for (const write of writes) await caller.call(write);
  const replies = (await caller.call(["EXEC"])) as readonly RespValue[] | null;
  if (replies === null) throw new Error(CHANGED);
  for (const reply of replies) {
    if (typeof reply === "object" && reply !== null && "message" in reply) throw new Error(reply.message);
  }
}
