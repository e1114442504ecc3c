import { databaseOf, hashSlotOf, latin1, type Slot } from "sherd/core/base";
import type { Keyspace, Row } from "sherd/core/storage/store";
import { decodeValue, type StoredValue } from "./values.ts";

/** A key's row, or a page. Its payload is undefined once it has been deleted. */
interface Change extends Pick<Row, "version" | "expiresAtMs"> {
  /** The version of the command that has made the change. */
  readonly position: number;
  readonly kind: number;
  readonly payload: Uint8Array | undefined;
  decoded?: StoredValue | undefined;
}

export interface StoredKey extends Pick<Row, "version" | "expiresAtMs"> {
  readonly key: string;
  readonly slot: number;
  readonly value: StoredValue;
}

const NO_ROW = { kind: 0, version: 0, expiresAtMs: 0 } as const;
/** The name of a page has a u48 value id and a u32 page number. */
const PAGE_NAME_BYTES = 10;

const placeOf = (slot: Slot): string => `${databaseOf(slot)} ${hashSlotOf(slot)}`;

function pageName(slot: Slot, name: Uint8Array): string {
  const view = new DataView(name.buffer, name.byteOffset);
  return `${placeOf(slot)} ${view.getUint16(0) * 2 ** 32 + view.getUint32(2)} ${view.getUint32(6)}`;
}

/** The changes of some rows, by their names. */
class Changes {
  readonly all: Map<string, Change[]> = new Map();

  add(name: string, change: Change): void {
    if (this.all.get(name)?.push(change) === undefined) this.all.set(name, [change]);
  }

  before(name: string, position: number): Change | undefined {
    return this.all.get(name)?.findLast((change) => change.position < position);
  }
}

/**
 * Every state that the workload's keys have had in one shard. It is recorded from the first replica that applies each
 * command, so it needs no read of a store, which would warm the caches that the indexes use.
 */
export class ShardRows {
  readonly #isChecked: (slot: Slot, key?: string) => boolean;
  readonly #keys: Changes = new Changes();
  readonly #pages: Changes = new Changes();
  /** The commands before this position have been recorded. */
  #end = 0;

  constructor(isChecked: (slot: Slot, key?: string) => boolean) {
    this.#isChecked = isChecked;
  }

  /** Observes a replica's writes. The caller must call the result whenever the replica has applied commands. */
  observe(keyspace: Keyspace, nextVersion: () => number): () => void {
    const command = { position: 0, writes: [] as (() => void)[] };
    // A command may edit a payload until it ends, and a crash may interrupt it.
    const settle = (): void => {
      if (command.position === nextVersion()) return;
      const writes = command.writes.splice(0);
      if (writes.length > 0 && command.position >= this.#end) {
        for (const write of writes) write();
        this.#end = command.position + 1;
      }
      command.position = nextVersion();
    };
    const note = (write: (position: number) => void): void => {
      const { position } = command;
      command.writes.push(() => write(position));
    };
    this.#wrap(keyspace, settle, note);
    return settle;
  }

  #wrap(keyspace: Keyspace, settle: () => void, note: (write: (position: number) => void) => void): void {
    const original = Object.getPrototypeOf(keyspace) as Keyspace;
    const noteKey = (slot: Slot, key: Uint8Array, payload?: Uint8Array, row?: Partial<Change>): void => {
      if (!this.#isChecked(slot) || !this.#isChecked(slot, latin1(key))) return;
      const name = `${placeOf(slot)} ${latin1(key)}`;
      note((position) => {
        const { kind, version, expiresAtMs } = { ...NO_ROW, ...this.#keys.all.get(name)?.at(-1), ...row };
        this.#keys.add(name, { position, kind, version, expiresAtMs, payload: payload?.slice() });
      });
    };
    const notePage = (slot: Slot, bytes: Uint8Array, payload: Uint8Array | undefined): void => {
      if (!this.#isChecked(slot) || bytes.length !== PAGE_NAME_BYTES) return;
      const name = pageName(slot, bytes);
      note((position) => this.#pages.add(name, { ...NO_ROW, position, payload: payload?.slice() }));
    };
    keyspace.put = (slot, key, row) => {
      settle();
      const { kind, version, expiresAtMs, payload } = row;
      noteKey(slot, key, payload.slice(), { kind, version, expiresAtMs });
      original.put.call(keyspace, slot, key, row);
    };
    keyspace.delete = (slot, key) => {
      settle();
      noteKey(slot, key);
      original.delete.call(keyspace, slot, key);
    };
    keyspace.putPage = (slot, name, page) => {
      settle();
      notePage(slot, name, page?.slice());
      original.putPage.call(keyspace, slot, name, page);
    };
    const stagePages = keyspace.stagePages?.bind(keyspace);
    if (stagePages !== undefined)
      keyspace.stagePages = (slot) => {
        const staged = stagePages(slot);
        const added: (readonly [name: Uint8Array, page: Uint8Array])[] = [];
        return {
          add(name, page) {
            added.push([name.slice(), page.slice()]);
            staged.add(name, page);
          },
          commit() {
            settle();
            for (const [name, page] of added) notePage(slot, name, page);
            staged.commit();
          },
        };
      };
    keyspace.editRowInPlace = (slot, key, length, version, address) => {
      settle();
      const room = original.editRowInPlace.call(keyspace, slot, key, length, version, address);
      if (room !== undefined) noteKey(slot, key, room.subarray(0, length), { version });
      return room;
    };
    keyspace.editPageInPlace = (slot, name, length, address) => {
      settle();
      const room = original.editPageInPlace.call(keyspace, slot, name, length, address);
      if (room !== undefined) notePage(slot, name, room.subarray(0, length));
      return room;
    };
    keyspace.clear = (database) => {
      settle();
      note((position) => this.#clear(position, database));
      original.clear.call(keyspace, database);
    };
  }

  #clear(position: number, database: number | undefined): void {
    for (const name of this.#keys.all.keys())
      if (database === undefined || name.startsWith(`${database} `))
        this.#keys.add(name, { ...NO_ROW, position, payload: undefined });
  }

  /** Returns the hashes and JSON documents of a physical database, as they were before the command at `position`. */
  keysAt(position: number, database: number, owns: (slot: number) => boolean): StoredKey[] {
    const found: StoredKey[] = [];
    for (const name of this.#keys.all.keys()) {
      const [own, slot, key = ""] = name.split(" ");
      const change = this.#keys.before(name, position);
      if (Number(own) !== database || !owns(Number(slot)) || change?.payload === undefined) continue;
      const pageOf = (id: number, page: number): Uint8Array =>
        this.#pages.before(`${own} ${slot} ${id} ${page}`, position)?.payload as Uint8Array;
      change.decoded ??= decodeValue(change.kind, change.payload, pageOf);
      const { version, expiresAtMs, decoded: value } = change;
      if (value !== undefined) found.push({ key, slot: Number(slot), version, expiresAtMs, value });
    }
    return found;
  }
}
