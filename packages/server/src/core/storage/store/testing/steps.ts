import {
  type GroupId,
  groupId,
  index,
  latin1Bytes,
  type ReplicaId,
  replicaId,
  SherdError,
} from "../../../base/index.ts";
import type { Database, Keyspace, KeyspaceOwner, Pins, SnapshotReader } from "../index.ts";
import { Fatal, row, slotOf, textOf, type World } from "./world.ts";

export const GROUP: GroupId = groupId(7);
export const REPLICA: ReplicaId = replicaId(70);
export const NO_SYSTEM: ReadonlyMap<string, Uint8Array> = new Map();

export function makeKeyspace(world: World, group = GROUP): Keyspace {
  const store = world.store ?? world.open();
  return world.get<Keyspace>((done) => store.createKeyspace(group, REPLICA, NO_SYSTEM, done));
}

export function put(keyspace: Keyspace, at: number, changes: Record<string, string | null>): void {
  for (const [key, value] of Object.entries(changes)) {
    if (value === null) keyspace.delete(slotOf(key), latin1Bytes(key));
    else keyspace.put(slotOf(key), latin1Bytes(key), row(value, at));
  }
  keyspace.setAppliedIndex(index(at));
}

export const peek = (keyspace: Keyspace, key: string): string | null | undefined =>
  textOf(keyspace.get(slotOf(key), latin1Bytes(key)));

/** Fetches the rows and reads them. */
export function read(world: World, keyspace: Keyspace, ...keys: string[]): (string | null | undefined)[] {
  const pins = world.get<Pins>((done) =>
    keyspace.fetch(
      keys.map((key) => ({ slot: slotOf(key), key })),
      done,
    ),
  );
  const values = keys.map((key) => peek(keyspace, key));
  pins.release();
  return values;
}

export const flush = (world: World): void => world.done((done) => world.store?.flush(done));

export function keyspaceOf(world: World, group = GROUP): Keyspace {
  const keyspace = world.open().keyspaces.find((candidate) => candidate.group === group);
  if (keyspace === undefined) throw new Error(`no keyspace of group ${group}`);
  return keyspace;
}

export function fatalOf(body: () => void): SherdError {
  try {
    body();
  } catch (thrown) {
    if (thrown instanceof Fatal && thrown.error instanceof SherdError) return thrown.error;
    throw thrown;
  }
  throw new Error("nothing fatal happened");
}

export class Owner implements KeyspaceOwner {
  hasRows = true;
  isOnlyCopy = false;
  readonly durable: number[] = [];
  readonly flushedToTables: number[] = [];
  readonly damaged: SherdError[] = [];
  freeze: () => void = () => undefined;
  onFreeze(): void {
    this.freeze();
  }
  onDurable(applied: number): void {
    this.durable.push(applied);
  }
  onFlushedToTables(applied: number): void {
    this.flushedToTables.push(applied);
  }
  onCorruption(error: SherdError): void {
    this.damaged.push(error);
  }
}

/** Returns all chunks of a snapshot of the keyspace's current state. */
export function chunksOf(world: World, keyspace: Keyspace): Uint8Array[] {
  const reader = world.get<SnapshotReader>((done) => world.store?.openSnapshot(keyspace, done));
  const chunks = restOf(world, reader);
  reader.close();
  return chunks;
}

export function restOf(world: World, reader: SnapshotReader): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (;;) {
    const chunk = world.get<Uint8Array | undefined>((done) => reader.next(done));
    if (chunk === undefined) return chunks;
    chunks.push(chunk);
  }
}

export const databaseZero = (keyspace: Keyspace): Database => keyspace.database(0) as Database;
