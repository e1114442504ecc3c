/* Finds the keys that differ between the two ends of the window. */

import { keySlot } from "@sherd/client";
import { slot as toSlot } from "../../core/base/index.ts";
import * as data from "../data/index.ts";
import type { NameSpool } from "./name-spool.ts";
import type { PastState } from "./past-state.ts";
import type { UndoReport } from "./report.ts";
import type { WriteHistory } from "./write-history.ts";

/** The rows of this many keys are read at once. */
const PART_KEYS_MAX = 512;

/** A key, and its value before the window. Without `old`, it did not exist, or would have expired by now. */
export interface Difference extends data.KeyName {
  readonly old: data.DataRecord | undefined;
}

export interface Comparison {
  /** Several states have different slots. That occurs only with a flush, after which there are no keys. */
  readonly before: readonly PastState[];
  readonly stateBefore: (name: data.KeyName) => PastState;
  readonly after: PastState | undefined;
  readonly replaced: WriteHistory["replaced"];
  readonly names: NameSpool;
  /** It is asked about every key that the window has written or flushed, and about no other. */
  readonly isSelected: (name: data.KeyName) => boolean;
  /** Keys and fields of the database that expire up to this time count as absent. */
  readonly cutoffMs: (database: number) => number;
  readonly report: UndoReport;
  /** Gets keys of one database, and disposes of their values. */
  readonly take: (differences: readonly Difference[]) => Promise<void>;
}

export async function findDifferences(comparison: Comparison): Promise<void> {
  const { after, replaced, isSelected } = comparison;
  for (const before of comparison.before) {
    const compare = (database: number, oldRows: Rows, newRows: Rows): Promise<void> =>
      compareRows(comparison, database, { state: before, rows: oldRows }, newRows);
    for (const database of replaced.databases) {
      const isWanted = ({ slot, key }: data.StoredKey): boolean =>
        replaced.has(database, slot) && isSelected({ database, key });
      for await (const part of before.rows(database)) {
        const rows = part.filter(isWanted);
        await compare(database, rows, await rowsIn(after, database, rows));
      }
      for await (const part of after?.rows(database) ?? []) {
        const rows = part.filter(isWanted);
        const compared = new Set((await rowsIn(before, database, rows)).map(({ key }) => data.textOf(key)));
        await compare(
          database,
          [],
          rows.filter(({ key }) => !compared.has(data.textOf(key))),
        );
      }
    }
  }
  await compareWritten(comparison);
}

/** Compares the keys that commands have written, in the slots that were neither flushed nor swapped. */
async function compareWritten(comparison: Comparison): Promise<void> {
  const { stateBefore, after, replaced, names, isSelected } = comparison;
  for await (const written of names.parts(PART_KEYS_MAX)) {
    const part = written.filter((name) => isSelected(name) && !replaced.has(name.database, keySlot(name.key)));
    const states = part.map(stateBefore);
    for (const state of new Set(states)) {
      const ofState = part.filter((_, at) => states[at] === state);
      for (const database of new Set(ofState.map((name) => name.database))) {
        const keys = ofState.filter((name) => name.database === database);
        const rows = await rowsIn(state, database, keys);
        await compareRows(comparison, database, { state, rows }, await rowsIn(after, database, keys));
      }
    }
  }
}

type Rows = readonly data.StoredKey[];

async function rowsIn(
  state: PastState | undefined,
  database: number,
  keys: readonly { key: Uint8Array }[],
): Promise<Rows> {
  if (state === undefined) return [];
  const rows = await Promise.all(keys.map(({ key }) => state.row({ database, slot: toSlot(keySlot(key)), key })));
  return rows.filter((row) => row !== undefined);
}

function summaryOf({ value, expiresAtMs }: data.DataRecord, timeMs: number): string {
  const type = value instanceof data.ChunkedValue ? value.type : "string";
  return `${type} ${expiresAtMs} ${data.digestOf(value, timeMs)}`;
}

async function compareRows(
  { after, cutoffMs, report, take }: Comparison,
  database: number,
  old: { readonly state: PastState; readonly rows: Rows },
  newRows: Rows,
): Promise<void> {
  const timeMs = cutoffMs(database);
  /** The keys that exist at the window's end, and have not been found at its start. */
  const summaries = new Map<string, string>();
  if (after !== undefined) {
    const sink: data.Sink = {
      async take(records) {
        for (const record of records) {
          summaries.set(data.textOf(record.key), summaryOf(record, timeMs));
          data.disposeValue(record.value);
        }
      },
      leaveOut: async ({ key }) => void summaries.set(data.textOf(key), "unreadable"),
    };
    await data.readRows({ database, timeMs, rows: newRows, pages: after.pages(database) }, sink);
  }
  const hadExpired = new Set(old.rows.map(({ key }) => data.textOf(key)));
  /** Returns the key's summary at the window's end. */
  const found = (key: Uint8Array): string | undefined => {
    const name = data.textOf(key);
    const summary = summaries.get(name);
    summaries.delete(name);
    hadExpired.delete(name);
    return summary;
  };
  const sink: data.Sink = {
    take(records) {
      const differing = records.filter((record) => {
        const summary = found(record.key);
        const isSame = summary !== undefined && summary === summaryOf(record, timeMs);
        if (isSame) data.disposeValue(record.value);
        return !isSame;
      });
      return take(differing.map((record) => ({ database, key: record.key, old: record })));
    },
    async leaveOut(key) {
      found(key.key);
      report.leftOut.add(key);
    },
  };
  await data.readRows({ database, timeMs, rows: old.rows, pages: old.state.pages(database) }, sink);
  for (const name of hadExpired) if (!summaries.has(name)) report.expired += 1;
  await take(Array.from(summaries.keys(), (name) => ({ database, key: Buffer.from(name, "latin1"), old: undefined })));
}
