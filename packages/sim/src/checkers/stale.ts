import { Violation } from "../world/index.ts";
import type { Operation } from "./history.ts";

/** A read on a READONLY connection, which the local replica serves however far it lags. */
export interface StaleRead {
  /** Identifies one connection to one process. */
  readonly connection: string;
  readonly key: string;
  readonly value: string | null;
  readonly began: number;
  readonly ended: number;
}

/**
 * Checks the guarantees of READONLY connections. A read returns a value whose write was invoked before the read
 * completed and was not rejected. Consecutive reads on one connection are monotonic: a read never returns a value whose
 * write completed before the write of an earlier read's value was invoked.
 */
export function checkStaleReads(key: string, history: readonly Operation[], reads: readonly StaleRead[]): void {
  const writes = new Map<string, Operation>();
  for (const operation of history) if (operation.kind === "set") writes.set(operation.value, operation);
  const deletes = history.filter(({ kind, outcome }) => (kind === "del" || kind === "flush") && outcome !== "refused");
  const newest = new Map<string, { readonly read: StaleRead; readonly write: Operation | undefined }>();
  for (const read of [...reads].sort((left, right) => left.began - right.began)) {
    const fail = (detail: string): never => refuse(`${key}: ${detail}`, { history: key, moment: read.ended });
    const write = read.value === null ? undefined : writes.get(read.value);
    if (read.value !== null && write === undefined) fail(`${read.value} was read, which no client wrote`);
    if (write !== undefined && (write.began > read.ended || write.outcome === "refused")) {
      fail(`${read.value} was read, but its write was ${write.outcome} or came later`);
    }
    const before = newest.get(read.connection);
    if (before !== undefined && before.read.ended < read.began) {
      if (write !== undefined && before.write !== undefined && write.ended < before.write.began) {
        fail(`${read.connection} read ${before.read.value}, then the older ${read.value}`);
      }
      const since = before.write?.began ?? 0;
      const deleted = deletes.some(({ began, ended }) => began < read.ended && ended > since);
      if (write === undefined && before.write !== undefined && !deleted) {
        fail(`${read.connection} read ${before.read.value}, then nothing, but no client had deleted it since`);
      }
    }
    if (write !== undefined) newest.set(read.connection, { read, write });
  }
}

function refuse(detail: string, where: Violation["where"]): never {
  throw new Violation("READONLY reads return written values and are monotonic", detail, { where });
}
