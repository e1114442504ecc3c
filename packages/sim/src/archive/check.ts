import { Violation } from "../world/index.ts";
import { ACCOUNTS, type Flush, type Ledger, type Transfer, type Write } from "./ledger.ts";

/** The values of a restored state, by database and key. */
export type Restored = ReadonlyMap<number, ReadonlyMap<string, number>>;

/** Tells on which side of the restore point a write is. A concurrent write may be on either. */
export type SideOf = (write: Write) => "before" | "after" | undefined;

const WHOLE = "a restore has whole transactions";

const precedes = (one: Write, other: Write): boolean =>
  one.doneMs < other.sentMs || (Number.isFinite(one.doneMs) && one.pipeline === other.pipeline && one.id < other.id);

export const aroundPeriod =
  (period: { readonly fromMs: number; readonly toMs: number }): SideOf =>
  ({ sentMs, doneMs }) => {
    if (doneMs < period.fromMs) return "before";
    return sentMs > period.toMs ? "after" : undefined;
  };

export const aroundFlush =
  (flush: Flush): SideOf =>
  (write) => {
    if (precedes(write, flush)) return "before";
    return write === flush || precedes(flush, write) ? "after" : undefined;
  };

/** Compares a restored state with what the clients have sent and heard. `name` describes the restore. */
export function checkRestored(ledger: Ledger, restored: Restored, sideOf: SideOf, name: string): void {
  for (const database of ledger.databases) {
    const values = restored.get(database) ?? new Map<string, number>();
    const flushes = ledger.flushes.filter((flush) => (flush.database ?? database) === database && !flush.isRefused);
    for (const transfer of ledger.transfers) {
      const invariant = transfer.database === database && brokenBy(transfer, values, flushes, sideOf);
      if (typeof invariant !== "string") continue;
      const found = transfer.postings.map(({ key }) => `${key} = ${values.get(key)}`).join(", ");
      const times = `sent at ${transfer.sentMs.toFixed(1)} and acknowledged at ${transfer.doneMs.toFixed(1)}`;
      throw new Violation(invariant, `${name} has ${found} in database ${database}. The write was ${times}`);
    }
    for (const account of ACCOUNTS) {
      const { length } = [...values.keys()].filter((key) => key !== account && key.startsWith(account));
      const count = values.get(account) ?? 0;
      if (length !== count)
        throw new Violation(
          WHOLE,
          `${name} has ${length} of the ${count} postings of ${account} in database ${database}`,
        );
    }
  }
}

/** Returns the invariant that the transfer's keys violate. `flushes` are those of its database. */
function brokenBy(
  transfer: Transfer,
  values: ReadonlyMap<string, number>,
  flushes: readonly Flush[],
  sideOf: SideOf,
): string | undefined {
  const { postings, counts, isRefused } = transfer;
  const isIncluded = postings.some(({ key }) => values.has(key));
  if (isIncluded && postings.some(({ key, amount }) => values.get(key) !== amount)) return WHOLE;
  if (isIncluded && (isRefused || sideOf(transfer) === "after")) return "a restore has no later write";
  const lacksWrite = isIncluded
    ? flushes.some((flush) => sideOf(flush) === "before" && precedes(transfer, flush))
    : sideOf(transfer) === "before" && flushes.every((flush) => sideOf(flush) === "after" || precedes(flush, transfer));
  if (lacksWrite) return "a restore has every earlier write";
  // A flush resets the counts.
  if (flushes.some((flush) => sideOf(flush) !== "after" || !precedes(transfer, flush)) || counts === undefined)
    return undefined;
  const isPrefix = postings.every(
    ({ account }, at) => (counts[at] as number) <= (values.get(account) ?? 0) === isIncluded,
  );
  return isPrefix ? undefined : "a restore has a prefix of each key's writes";
}
