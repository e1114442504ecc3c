import type { RespValue } from "@sherd/client/protocol";
import { bytesEqual, latin1, prefixPattern } from "./bytes.ts";

export type Command = readonly (string | Uint8Array)[];

/** A connection. `call` rejects if the reply is an error, with that error's text. */
export interface Caller {
  /** A reply of more than `replyBytesMax` is abandoned with `ReplyTooLarge`, which also fails the calls behind it. */
  call(command: Command, replyBytesMax?: number): Promise<RespValue>;
}

export const bytesIn = (reply: RespValue): Uint8Array[] => reply as Uint8Array[];

export function pairsIn(reply: RespValue): [Uint8Array, Uint8Array][] {
  const items = bytesIn(reply);
  return items.flatMap((item, at) => (at % 2 === 0 ? [[item, items[at + 1] as Uint8Array]] : []));
}

export const isDenial = (error: unknown): boolean => (error as Error).message.startsWith("NOPERM");

/** Returns the next cursor and the keys, decoded as latin1. */
export async function scanOnce(caller: Caller, cursor: string, options: Command): Promise<[string, string[]]> {
  const [next, keys] = (await caller.call(["SCAN", cursor, ...options])) as [Uint8Array, Uint8Array[]];
  return [latin1(next), keys.map(latin1)];
}

export const PAGE_ROWS = 100;
/** A page with more than one row has at most this size. */
const PAGE_BYTES_MAX = 8 * 1024 * 1024;

export interface Page<Row> {
  readonly rows: readonly Row[];
  /** Reads the following page. Undefined on the last one. */
  readonly next: ReadPage<Row> | undefined;
  /** The cursor of a scan that is not complete. */
  readonly cursor?: string;
}

/** Receives the part of a page that a search has found so far, and returns whether the search goes on. */
type OnProgress<Row> = (page: Page<Row>) => boolean;

export type ReadPage<Row> = (caller: Caller, onProgress?: OnProgress<Row>) => Promise<Page<Row>>;

/** The reply exceeds the size that the console accepts. */
export class ReplyTooLarge extends Error {}

/**
 * Reads `rows` rows. While the reply is too large for the browser or the node, it retries with a tenth as many. Returns
 * the result and the number of rows that was finally requested.
 */
export async function readFitting<Result>(
  caller: Caller,
  rows: number,
  read: (rows: number, caller: Caller) => Promise<Result> | Result,
): Promise<[Result, number]> {
  try {
    return [await read(rows, rows === 1 ? caller : { call: (command) => caller.call(command, PAGE_BYTES_MAX) }), rows];
  } catch (error) {
    const isTooLarge = error instanceof ReplyTooLarge || (error as Error).message.startsWith("the reply exceeds");
    if (!isTooLarge || rows === 1) throw error;
    return readFitting(caller, Math.ceil(rows / 10), read);
  }
}

/** Without `onProgress`, a search returns after this many calls, so that the user can decide whether it goes on. */
const SCAN_CALLS_MAX = 25;
/** A search examines this many names in each call, because few of them may match. */
export const SEARCH_COUNT = 2_000;

export interface Scan<Row> {
  /** The command up to the cursor. It must reply with names only. */
  readonly command: Command;
  readonly options?: Command;
  /** Only the names that begin with this are listed. */
  readonly prefix: Uint8Array;
  /** If given, this selects the names instead. A name that equals `prefix` is still listed. */
  readonly pattern?: Uint8Array;
  /** True if `options` leave out some names. */
  readonly isFiltered?: boolean;
  /** Reads the current state of the names, and leaves out those that no longer exist. */
  rowsOf(names: Uint8Array[], caller: Caller): Promise<Row[]>;
  /** Tells whether the scan would find this name. */
  has(name: Uint8Array, caller: Caller): Promise<boolean>;
}

interface ScanPosition {
  /** Undefined before the first call. */
  readonly cursor?: string | undefined;
  /** The names that were found beyond the previous page. Their values are read only when they are shown. */
  readonly carried: readonly Uint8Array[];
  /** The name that the first page has listed ahead of the scan. */
  readonly listed?: Uint8Array | undefined;
  readonly pageRows: number;
}

/** Pages through a command of the SCAN family. A name that equals the prefix is on the first page, without a search. */
export const scanPages =
  <Row>(scan: Scan<Row>): ReadPage<Row> =>
  async (caller, onProgress) => {
    const { prefix } = scan;
    const isName = prefix.length > 0 && (await scan.has(prefix, caller));
    return scanFrom(scan, { pageRows: PAGE_ROWS, carried: [], ...(isName && { carried: [prefix], listed: prefix }) })(
      caller,
      onProgress,
    );
  };

function scanFrom<Row>(scan: Scan<Row>, position: ScanPosition): ReadPage<Row> {
  const { command, prefix, pattern = prefixPattern(prefix), options = [], isFiltered = false } = scan;
  const filter = [...(prefix.length === 0 ? [] : ["MATCH", pattern]), ...options];
  const { listed } = position;
  return async (caller, onProgress) => {
    let { cursor, carried: names } = position;
    let count = prefix.length > 0 || isFiltered ? SEARCH_COUNT : position.pageRows;
    const isPartial = (): boolean => cursor !== "0" && names.length < position.pageRows;
    const partial: Row[] = [];
    let described = 0;
    const goesOn = async (calls: number): Promise<boolean> => {
      if (onProgress === undefined || cursor === undefined) return calls < SCAN_CALLS_MAX;
      partial.push(...(await scan.rowsOf(names.slice(described), caller)));
      described = names.length;
      return onProgress({ rows: [...partial], next: undefined, cursor });
    };
    for (let calls = 0; isPartial() && (await goesOn(calls)); calls += 1) {
      const start = [...command, cursor ?? "0", ...filter];
      const [reply, fitting] = await readFitting(caller, count, (rows, limited) =>
        limited.call([...start, "COUNT", `${rows}`]),
      );
      const [next, found] = reply as [Uint8Array, Uint8Array[]];
      [cursor, count] = [latin1(next), fitting];
      names = names.concat(found.filter((name) => listed === undefined || !bytesEqual(name, listed)));
    }
    const [rows, pageRows] = await readFitting(caller, position.pageRows, (shown, limited) =>
      names.length === 0 ? [] : scan.rowsOf(names.slice(0, shown), limited),
    );
    const carried = names.slice(pageRows);
    const isLast = cursor === "0" && carried.length === 0;
    const next = isLast ? undefined : scanFrom(scan, { cursor, carried, listed, pageRows });
    return { rows, next, ...(cursor !== undefined && cursor !== "0" && { cursor }) };
  };
}
