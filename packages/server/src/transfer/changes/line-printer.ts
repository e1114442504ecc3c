import type { WriteTimes } from "../../core/archive/index.ts";
import { DATABASES, SherdError } from "../../core/base/index.ts";
import { valueTypeOfKind } from "../../core/execution/commands/index.ts";
import { NEVER_MS } from "../../core/storage/store/index.ts";
import { timeText } from "../../terminal/output.ts";
import { LineBuffer } from "../data/export-file/line-buffer.ts";
import { disposeValue, encodeBytes, type StoredKey, transferTypeOf, type Value } from "../data/index.ts";
import { UnreadableKey } from "../data/reading/source.ts";
import type { TransferType } from "../data/types/transfer-type.ts";
import { KeyFilter, type Selection } from "../driver/index.ts";
import type { ArchiveMirror, FedKey, MirrorPosition, MirrorRound, MirrorState } from "../standby/index.ts";
import { cursorOf } from "./cursor.ts";
import { readPaged, unlessLarge } from "./values.ts";

/** Resolves when the output has taken the bytes. */
export type Write = (bytes: string | Uint8Array) => Promise<void>;

/** This many values with pages are read together, and wait in memory for their turn. */
const PAGED_AT_ONCE_MAX = 32;

const lineOf = (fields: object): string => `${JSON.stringify(fields)}\n`;

/** Turns rounds into lines. */
export class LinePrinter {
  /** The number of lines that are not cursors. */
  count = 0;
  readonly #write: Write;
  readonly #filter: KeyFilter;
  readonly #database: number | undefined;
  /** Many consecutive lines have the same times, and formatting them costs more than the rest of a short line. */
  #times = { afterMs: 0, lastMs: 0, text: "" };

  constructor(write: Write, selection: Selection) {
    this.#write = write;
    this.#filter = new KeyFilter(selection);
    this.#database = selection.database;
  }

  cursor(position: MirrorPosition): Promise<void> {
    return this.#write(lineOf({ op: "cursor", time: timeText(position.timeMs), cursor: cursorOf(position) }));
  }

  /** The resets remove what a consumer has kept of an earlier load. */
  async load(mirror: ArchiveMirror): Promise<void> {
    const time = timeText(mirror.position.timeMs);
    for (let database = 0; database < DATABASES; database += 1) await this.#reset({ op: "reset", time, database });
    await this.#list(mirror.keys(), mirror.state, time);
  }

  async round({ feed, after: state }: MirrorRound): Promise<void> {
    const resetAtMs = new Map<number, number>();
    for (const { database, swappedWith, afterMs, lastMs } of feed.resets) {
      const [op, after, time] = [swappedWith === undefined ? "flush" : "swap", timeText(afterMs), timeText(lastMs)];
      if (await this.#reset({ op, after, time, database, with: swappedWith }))
        resetAtMs.set(database, Math.max(resetAtMs.get(database) ?? 0, lastMs));
    }
    for (const [database, timeMs] of resetAtMs) await this.#list(feed.kept(database), state, timeText(timeMs));
    for await (const part of feed.written((name) => this.#filter.matches(name)))
      await this.#keys(part, state, (key) => this.#openingOf(key));
  }

  /** Returns whether the database is selected. */
  async #reset(fields: { readonly database: number } & Record<string, unknown>): Promise<boolean> {
    if (fields.database !== (this.#database ?? fields.database)) return false;
    this.count += 1;
    await this.#write(lineOf(fields));
    return true;
  }

  async #list(parts: AsyncIterable<readonly FedKey[]>, state: MirrorState, time: string): Promise<void> {
    for await (const part of parts) {
      const keys = part.filter((name) => this.#filter.matches(name));
      await this.#keys(keys, state, ({ database }) => `{"op":"load","time":"${time}","database":${database},`);
    }
  }

  #openingOf({ database, row, writes }: FedKey): string {
    const { afterMs, lastMs } = writes as WriteTimes;
    if (afterMs !== this.#times.afterMs || lastMs !== this.#times.lastMs)
      this.#times = { afterMs, lastMs, text: `"after":"${timeText(afterMs)}","time":"${timeText(lastMs)}"` };
    const removal = writes?.hadExpired === true ? "expire" : "delete";
    return `{"op":"${row === undefined ? removal : "set"}",${this.#times.text},"database":${database},`;
  }

  /** Keeps the order of the keys. It writes even if there are none, which lets a stop end a long search. */
  async #keys(keys: readonly FedKey[], state: MirrorState, openingOf: (key: FedKey) => string): Promise<void> {
    const lines = new LineBuffer();
    const paged: Promise<Uint8Array>[] = [];
    const before: Uint8Array[] = [];
    const flush = async (): Promise<void> => {
      const pieces = (await Promise.all(paged.splice(0))).flatMap((line) => [before.shift() as Uint8Array, line]);
      await this.#write(Buffer.concat([...pieces, lines.take()]));
    };
    for (const name of keys) {
      const [{ database, key, row }, opening] = [name, openingOf(name)];
      const value = row && (transferTypeOf(row.kind) as TransferType).fromRow(row, 0);
      if (row === undefined) lines.addText(`${opening}"key":${JSON.stringify(encodeBytes(key))}}\n`);
      else if (value !== undefined) addKey(lines, opening, database, row, unlessLarge(value));
      else {
        before.push(lines.length > 0 ? lines.take() : new Uint8Array());
        if (paged.push(pagedLine(opening, database, row, state)) >= PAGED_AT_ONCE_MAX) await flush();
      }
    }
    await flush();
    this.count += keys.length;
  }
}

/** Without a value, the key is only named. */
function addKey(lines: LineBuffer, opening: string, database: number, row: StoredKey, value: Value | undefined): void {
  const { key, kind } = row;
  const expiresAtMs = row.expiresAtMs === NEVER_MS ? undefined : row.expiresAtMs || undefined;
  if (value === undefined) {
    const fields = { key: encodeBytes(key), type: valueTypeOfKind(kind), large: true, expiresAtMs };
    return lines.addText(opening + lineOf(fields).slice(1));
  }
  lines.addRecord({ database, key, value, expiresAtMs }, opening);
  disposeValue(value);
}

async function pagedLine(opening: string, database: number, row: StoredKey, state: MirrorState): Promise<Uint8Array> {
  const lines = new LineBuffer();
  try {
    const value = await readPaged(transferTypeOf(row.kind) as TransferType, row, state.pages(database));
    addKey(lines, opening, database, row, value);
  } catch (cause) {
    if (!(cause instanceof UnreadableKey)) throw cause;
    const detail = `The key ${JSON.stringify(encodeBytes(row.key))} of database ${database} cannot be read: ${cause.message}.`;
    throw new SherdError("SHERD_BACKUP_CORRUPT", detail, { cause });
  }
  return lines.take();
}
