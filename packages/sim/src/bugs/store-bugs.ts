import { latin1 } from "sherd/core/base";
import type { Engine, EngineBatch } from "sherd/core/env";
import { decodeMessage, MessageTag } from "sherd/core/replication/messages";
import type { Keyspace } from "sherd/core/storage/store";
import { replaceMethods, type Sabotage, type Sabotaged } from "../node/index.ts";

/** Some write batches lose rows, so the data and the applied index are no longer written atomically. */
export const batchIsTorn: Sabotage = {
  engine: (engine, { world }) => {
    const random = world.random.stream("torn batches");
    return replaceMethods(engine, {
      batch() {
        const batch = engine.batch();
        const torn = random.chance(0.05);
        return {
          put(key, value) {
            // Drop only rows of user keys. A missing system row would be noticed at the next start.
            if (!torn || key[6] !== 1) batch.put(key, value);
          },
          delete: (key) => batch.delete(key),
          get rows() {
            return batch.rows;
          },
          write: (done) => batch.write(done),
        };
      },
    });
  },
};

/** Deletions do not reach the engine, so deleted rows reappear after a restart or a cache miss. */
export const deletionsLost: Sabotage = {
  engine: (engine) =>
    replaceMethods(engine, {
      batch() {
        const batch = engine.batch();
        return replaceMethods<EngineBatch>(batch, {
          delete(key) {
            if (key[6] !== 1) batch.delete(key);
          },
        });
      },
    }),
};

/** Keys that a size-limited read did not reach are treated as nonexistent. */
export const unreadKeysAbsent: Sabotage = {
  engine: (engine) =>
    replaceMethods(engine, {
      getMany(keys, done, bytesMax) {
        engine.getMany(
          keys,
          (values, corruption) =>
            done(
              keys.map((_, at) => values[at]),
              corruption,
            ),
          bytesMax,
        );
      },
    }),
};

/** An older write batch is lost while newer ones survive, as observed with an engine that does not sync. */
export const olderBatchLost: Sabotage = {
  engine: (engine, { world, process }) => {
    const random = world.random.stream("lost batches");
    return replaceMethods(engine, {
      batch() {
        const batch = engine.batch();
        return replaceMethods<EngineBatch>(batch, {
          write(done) {
            if (random.chance(0.03)) world.after(1, () => process.run(() => done(0)));
            else batch.write(done);
          },
        });
      },
    });
  },
};

/** The engine returns an older version of a row than the one that was flushed. */
export const staleFetch: Sabotage = olderVersions(() => true);

/** Like `staleFetch`, but only while a snapshot is open (google/leveldb#320). */
export const staleDuringSnapshot: Sabotage = olderVersions((snapshots) => snapshots > 0);

/** Makes reads return older row versions whenever `may` accepts the number of open snapshots. */
function olderVersions(may: (snapshots: number) => boolean): Sabotage {
  return { engine: (engine, at) => withOlderVersions(engine, at, may) };
}

function withOlderVersions(engine: Engine, { world }: Sabotaged, may: (snapshots: number) => boolean): Engine {
  const random = world.random.stream("stale fetches");
  let snapshots = 0;
  const last = new Map<string, Uint8Array | undefined>();
  const before = new Map<string, Uint8Array | undefined>();
  const change = (key: Uint8Array, value: Uint8Array | undefined): void => {
    const name = latin1(key);
    if (last.has(name)) before.set(name, last.get(name));
    last.set(name, value?.slice());
  };
  return replaceMethods(engine, {
    snapshot() {
      const snapshot = engine.snapshot();
      snapshots += 1;
      return replaceMethods(snapshot, {
        close() {
          snapshots -= 1;
          snapshot.close();
        },
      });
    },
    getMany(keys, done, bytesMax) {
      const names = keys.map(latin1);
      engine.getMany(keys, (values) => done(values.map((value, at) => older(names[at] as string, value))), bytesMax);
    },
    batch() {
      const batch = engine.batch();
      return replaceMethods<EngineBatch>(batch, {
        put(key, value) {
          change(key, value);
          batch.put(key, value);
        },
        delete(key) {
          change(key, undefined);
          batch.delete(key);
        },
      });
    },
  });

  function older(name: string, value: Uint8Array | null | undefined): Uint8Array | null | undefined {
    return may(snapshots) && before.has(name) && random.chance(0.2) ? before.get(name)?.slice() : value;
  }
}

/** The key index has false negatives: it reports some flushed and evicted rows as nonexistent. */
export const indexFalseNegative: Sabotage = {
  store: (store, { world }) => {
    const random = world.random.stream("forgetful filters");
    const forgotten = new Map<string, boolean>();
    const forgets = (key: string): boolean => {
      const known = forgotten.get(key) ?? random.chance(0.2);
      forgotten.set(key, known);
      return known;
    };
    const createKeyspace = store.createKeyspace.bind(store);
    store.createKeyspace = (group, replica, system, done) =>
      createKeyspace(group, replica, system, (keyspace) => {
        const metadata = keyspace.metadata.bind(keyspace);
        keyspace.metadata = (slot, key) => {
          const row = metadata(slot, key);
          return row === undefined && forgets(latin1(key)) ? null : row;
        };
        done(keyspace);
      });
    return store;
  },
};

/** The row class and the "live" value of a keyspace's lifecycle row (docs/formats/store.md). */
const SPACE = 0x52;
const LIVE = 1;
const BETWEEN_MS = 3_000;

/**
 * A snapshot is installed non-atomically: the old rows are discarded first, and the new ones go live later. Installs
 * are rare, so half of them get a power failure between the two steps.
 */
export const snapshotInPlace: Sabotage = {
  engine: (engine, at) =>
    replaceMethods(engine, {
      batch() {
        const batch = engine.batch();
        const later = engine.batch();
        let givesUp = false;
        let deferred = false;
        return replaceMethods<EngineBatch>(batch, {
          put(key, value) {
            if (key[6] === SPACE && value[0] === LIVE) {
              deferred = true;
              later.put(key, value);
            } else {
              if (key[6] === SPACE) givesUp = true;
              batch.put(key, value);
            }
          },
          write: (done) =>
            batch.write((log) => (deferred && givesUp ? second(at, later, done) : finish(later, log, done))),
        });
      },
    }),
};

function second({ world, process }: Sabotaged, later: EngineBatch, done: (log: number) => void): void {
  if (world.random.stream(`install at ${world.nowMs}`).chance(0.5))
    world.after(BETWEEN_MS / 2, () => process.crash("power"));
  world.after(BETWEEN_MS, () => process.run(() => later.write(done)));
}

function finish(later: EngineBatch, log: number, done: (log: number) => void): void {
  if (later.rows === 0) done(log);
  else later.write(done);
}

/** A host with a wiped disk rejoins under its old replica ids, although it has forgotten its votes. */
export function replicaReused(): Sabotage {
  const emptied = new Set<string>();
  let ends = 0;
  return {
    image(rows, host) {
      ends += 1;
      if (ends % 3 !== 0) return rows;
      emptied.add(host);
      return new Map();
    },
    disk(disk, { process }) {
      if (!emptied.delete(process.name)) return disk;
      for (const directory of ["", "log"]) {
        for (const name of disk.list(directory)) {
          const path = directory === "" ? name : `${directory}/${name}`;
          if (disk.readFile(path) !== undefined) disk.removeFile(path);
        }
      }
      return disk;
    },
  };
}

/** The first byte of a snapshot transfer message that contains rows (docs/formats/messages.md). */
const CHUNK = 1;

/**
 * A resumed snapshot transfer sends the current rows instead of those at the time of the snapshot. Some chunks are
 * dropped so that many transfers are interrupted.
 */
export function snapshotsMixed(): Sabotage {
  /** Makes the most recent engine snapshot show the current rows. */
  let renewLast = (): void => {};
  return {
    engine: (engine) =>
      replaceMethods(engine, {
        snapshot() {
          let now = engine.snapshot();
          renewLast = () => {
            now.close();
            now = engine.snapshot();
          };
          return {
            range: (options, done) => now.range(options, done),
            readPacked: (options, done) => now.readPacked(options, done),
            close: () => now.close(),
          };
        },
      }),
    links: (links, { world }) => {
      const random = world.random.stream("lost chunks");
      return replaceMethods(links, {
        send(to, bytes) {
          const message = decodeMessage(bytes);
          const isChunk = message.tag === MessageTag.transfer && message.part[0] === CHUNK;
          if (!isChunk || !random.chance(0.1)) links.send(to, bytes);
        },
      });
    },
    store: (store) => {
      const openSnapshot = store.openSnapshot.bind(store);
      store.openSnapshot = (keyspace, done) =>
        openSnapshot(keyspace, (reader) => {
          const renew = renewLast;
          const seek = reader.seek.bind(reader);
          reader.seek = (chunk) => {
            if (chunk > 0) renew();
            seek(chunk);
          };
          done(reader);
        });
      return store;
    },
  };
}

/** Applies `spoil` to every live keyspace of the store, including those that are created later. */
export const inSpaces = (spoil: (keyspace: Keyspace) => void): Sabotage => ({
  store: (store) => {
    for (const keyspace of store.keyspaces) spoil(keyspace);
    const createKeyspace = store.createKeyspace.bind(store);
    store.createKeyspace = (group, replica, system, done) =>
      createKeyspace(group, replica, system, (keyspace) => {
        spoil(keyspace);
        done(keyspace);
      });
    return store;
  },
});

/** A page of a collection is modified in place even while a flush is writing it. */
export const changedInFlush: Sabotage = inSpaces((keyspace) => {
  const editPageInPlace = keyspace.editPageInPlace.bind(keyspace);
  keyspace.editPageInPlace = (slot, name, length) => {
    const page = keyspace.page(slot, name, false);
    return page?.length === length ? page : editPageInPlace(slot, name, length, 0);
  };
});

/** A row that is modified in place keeps its version, so WATCH misses the change. */
export const versionKept: Sabotage = inSpaces((keyspace) => {
  const editRowInPlace = keyspace.editRowInPlace.bind(keyspace);
  keyspace.editRowInPlace = (slot, key, length, version) =>
    editRowInPlace(slot, key, length, keyspace.metadata(slot, key)?.version ?? version, 0);
});

/** Rows that replies reference are not pinned, so they can be modified or overwritten before the replies are sent. */
export const repliesOverwritten: Sabotage = inSpaces((keyspace) => {
  const get = keyspace.get.bind(keyspace);
  const page = keyspace.page.bind(keyspace);
  keyspace.get = (slot, key) => get(slot, key, false);
  keyspace.page = (slot, name) => page(slot, name, false);
  keyspace.share = () => undefined;
});

/**
 * A batch that bypassed the engine's log counts as durable, even for `Store.flushToTables`, before its SSTable exists.
 * The table is delayed until the next batch needs the memory. Otherwise it would be written before the WAL drops
 * anything.
 */
export const tableNotAwaited: Sabotage = {
  database(database) {
    const write = database.write.bind(database);
    const mustWait = database.mustWait.bind(database);
    const rotate = database.rotate.bind(database);
    const work = database.work.bind(database);
    const real = (name: string): unknown => Reflect.get(Object.getPrototypeOf(database), name, database);
    let claimed = 0;
    let rests = false;
    let works = false;
    database.work = () => {
      works = true;
      work();
      works = false;
    };
    database.mustWait = (rotates) => !rests && mustWait(rotates);
    // Reclamation would ask for the delayed flush forever.
    const reclaim = database.reclaim.bind(database);
    database.reclaim = (freeBytes, effort) => (rests ? "idle" : reclaim(freeBytes, effort));
    database.rotate = () => {
      if (rests) claimed = database.currentLog;
      else rotate();
    };
    database.write = (pieces, rows, given) => {
      const asTable = given === true;
      while (rests && mustWait(asTable) && real("hasWork") === true) work();
      write(pieces, rows, asTable);
      if (!asTable) return;
      claimed = database.currentLog;
      rests = !works;
    };
    Object.defineProperty(database, "oldestLog", { get: () => Math.max(claimed, real("oldestLog") as number) });
    Object.defineProperty(database, "hasWork", { get: () => !rests && real("hasWork") });
  },
};
