import { type Index, NO_REPLICA } from "sherd/core/base";
import type { Disk, DiskFile } from "sherd/core/env";
import type { Keyspace } from "sherd/core/storage/store";
import type { Log } from "sherd/core/storage/wal";
import { replaceMethods, type Sabotage, type Sabotaged } from "../node/index.ts";

const EARLY_MS = 0.05;

/**
 * Wraps a file so that writes are acknowledged at once and performed later, in order. Reads see them, but a power
 * failure loses them.
 */
function eagerFile(file: DiskFile, { world, process }: Sabotaged): DiskFile {
  const waiting: (() => void)[] = [];
  let writing = false;
  const next = (): void => {
    writing = false;
    while (!writing && waiting.length > 0) waiting.shift()?.();
  };
  return {
    read(position, length, done) {
      if (writing) waiting.push(() => file.read(position, length, done));
      else file.read(position, length, done);
    },
    close: () => file.close(),
    write(position, parts, done) {
      const copies = parts.map((part) => part.slice());
      const start = (): void => {
        writing = true;
        file.write(position, copies, next);
      };
      if (writing) waiting.push(start);
      else start();
      world.after(EARLY_MS, () => process.run(done));
    },
  };
}

export const diskAcknowledgesEarly: Sabotage = {
  disk: (disk: Disk, at) => replaceMethods(disk, { open: (path) => eagerFile(disk.open(path), at) }),
};

const PAGE_BYTES = 4_096;

/** The zero padding of a page also overwrites the earlier frames in that page. */
export const paddingOverwritesFrames: Sabotage = {
  disk: (disk: Disk) =>
    replaceMethods(disk, {
      open(path) {
        const file = disk.open(path);
        return replaceMethods(file, {
          write(position, parts, done) {
            const before = position % PAGE_BYTES;
            file.write(position - before, [new Uint8Array(before), ...parts], done);
          },
        });
      },
    }),
};

/** The WAL acknowledges appends without waiting for the write. */
export const logPersistsEarly: Sabotage = {
  log: (log: Log, { world, process }) =>
    replaceMethods(log, {
      append(group, hardState, entries, done) {
        log.append(group, hardState, entries, () => {});
        world.after(EARLY_MS, () => process.run(done));
      },
    }),
};

export const voteForgotten: Sabotage = {
  log: (log) =>
    replaceMethods(log, {
      recovered: new Map(
        [...log.recovered].map(([group, found]) => [
          group,
          { ...found, hardState: { ...found.hardState, vote: NO_REPLICA, term: before(found.hardState.term) } },
        ]),
      ),
    }),
};

/** Returns the term that the node had before its last election. */
const before = <T extends number>(term: T): T => Math.max(1, term - 1) as T;

/** The last durable entry is missing after a restart. */
export const logLosesLastEntry: Sabotage = {
  log: (log) =>
    replaceMethods(log, {
      recovered: new Map(
        [...log.recovered].map(([group, found]) => {
          if (found.last <= found.truncated.index + 1) return [group, found];
          const last = (found.last - 1) as Index;
          const commit = Math.min(found.hardState.commit, last) as Index;
          const termRuns = found.termRuns.filter((run) => run.first <= last);
          return [group, { ...found, last, termRuns, hardState: { ...found.hardState, commit } }];
        }),
      ),
    }),
};

/** The WAL is truncated before the rows are in an SSTable, although the engine may silently lose its log's tail. */
export const truncatedBeforeSstable: Sabotage = {
  store(store) {
    const watched = (keyspace: Keyspace): Keyspace => {
      const setOwner = keyspace.setOwner.bind(keyspace);
      keyspace.setOwner = (owner) =>
        setOwner(
          replaceMethods(owner, {
            onDurable(applied) {
              owner.onDurable(applied);
              owner.onFlushedToTables(applied);
            },
            onFlushedToTables: () => undefined,
          }),
        );
      return keyspace;
    };
    let begun = store.keyspaces.length > 0;
    for (const keyspace of store.keyspaces) watched(keyspace);
    return replaceMethods(store, {
      flushToTables(done) {
        // A new node's initial state is in no WAL and could not be recovered, so the first call works correctly.
        if (begun) return store.flush(done);
        begun = true;
        store.flushToTables(done);
      },
      createKeyspace: (group, replica, system, done) =>
        store.createKeyspace(group, replica, system, (keyspace) => done(watched(keyspace))),
    });
  },
};

const TOO_MUCH = 100;

/** The WAL drops entries that the store has not flushed yet. */
export const truncatedBeforeFlush: Sabotage = {
  log: (log) =>
    replaceMethods(log, {
      release(group, durable, wanted) {
        const much = (at: Index): Index => Math.min(at + TOO_MUCH, Math.max(durable, log.last(group))) as Index;
        log.release(group, much(durable), much(wanted));
      },
    }),
};
