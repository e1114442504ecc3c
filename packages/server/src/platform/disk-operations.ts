import { DISK_OPERATION_KINDS, type DiskOperation, type DiskOperationKind } from "../core/env/index.ts";

const THREADS = ["main", "engine", "disk worker"] as const;
const KINDS = DISK_OPERATION_KINDS.length;
/** Sequence numbers wrap around here, so that an id fits into a small integer. */
const SEQUENCE_MAX = 1 << 24;

/** Shared memory with the id of each thread's oldest disk operation, or 0 if the thread has none in flight. */
export type OperationTable = Int32Array;

export const newOperationTable = (): OperationTable => new Int32Array(new SharedArrayBuffer(4 * THREADS.length));

export function oldestOperationsIn(table: OperationTable): DiskOperation[] {
  return THREADS.flatMap((_, thread) => {
    const id = Atomics.load(table, thread);
    return id === 0
      ? []
      : { id: id * THREADS.length + thread, kind: DISK_OPERATION_KINDS[id % KINDS] as DiskOperationKind };
  });
}

/**
 * Publishes the oldest disk operation of one thread, which must have only one instance per table. It reads no clock:
 * the main thread measures for how long it sees the same id. Time in the queue of the thread pool counts too.
 */
export class DiskOperations {
  readonly #table: OperationTable;
  readonly #thread: number;
  /** The oldest comes first. */
  readonly #inFlight: number[] = [];
  #sequence = 0;

  constructor(table: OperationTable, thread: (typeof THREADS)[number]) {
    this.#table = table;
    this.#thread = THREADS.indexOf(thread);
  }

  /** Returns the argument for `end`. An operation is a system call or a few, and never includes computation. */
  begin(kind: DiskOperationKind): number {
    this.#sequence = (this.#sequence % SEQUENCE_MAX) + 1;
    const id = this.#sequence * KINDS + DISK_OPERATION_KINDS.indexOf(kind);
    if (this.#inFlight.push(id) === 1) Atomics.store(this.#table, this.#thread, id);
    return id;
  }

  end(id: number): void {
    const ids = this.#inFlight;
    for (let at = ids.indexOf(id) + 1; at < ids.length; at += 1) ids[at - 1] = ids[at] as number;
    ids.pop();
    Atomics.store(this.#table, this.#thread, ids[0] ?? 0);
  }

  /** Wraps a blocking function, so that each call is an operation. */
  tracked<Args extends unknown[], Result>(
    kind: DiskOperationKind,
    call: (...args: Args) => Result,
  ): (...args: Args) => Result {
    return (...args) => {
      const id = this.begin(kind);
      try {
        return call(...args);
      } finally {
        this.end(id);
      }
    };
  }

  track<Result>(kind: DiskOperationKind, operation: Promise<Result>): Promise<Result> {
    const id = this.begin(kind);
    return operation.finally(() => this.end(id));
  }
}
