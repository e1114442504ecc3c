import { ByteReader, ByteWriter, LEVEL_1, LEVEL_NEWEST, type Level, SherdError } from "../../base/index.ts";

const ROW = "level";

/** Encodes the argument of `Opcode.level`. */
export function encodeLevel(level: Level): Uint8Array {
  const out = new ByteWriter(2);
  out.u16(level);
  return out.copy();
}

/** `location` names the entry in the error for a level that this version does not know. */
export function decodeLevel(argument: Uint8Array | undefined, location: string): Level {
  const level = argument?.length === 2 ? new ByteReader(argument).u16() : undefined;
  if (level !== undefined && level <= LEVEL_NEWEST) return level;
  const what = level === undefined ? "a raise names no level" : `level ${level}, which this version does not know`;
  throw new SherdError("SHERD_ENTRY_UNREADABLE", `${location}: ${what}.`);
}

/**
 * The format level of a group's state. The log operation `level` raises it, with effect from the next entry on, so all
 * commands of an entry follow the same level.
 */
export class LevelState {
  /** `AppliedState.nextVersion` before the last entry that this process has applied at level 1. It is not stored. */
  lastLevel1Version = 0;
  #current: Level = LEVEL_1;
  #next: Level = LEVEL_1;
  #dirty = false;

  /** `group` names the group in the error for a level that this version cannot read. */
  constructor(row: Uint8Array | undefined, group: string) {
    if (row === undefined) return;
    const input = new ByteReader(row);
    this.#current = input.u16();
    this.#next = input.remaining === 0 ? this.#current : input.u16();
    if (this.#current > LEVEL_NEWEST) {
      throw new SherdError(
        "SHERD_DATA_FORMAT",
        `The rows of ${group} have level ${this.#current}; this version reads levels up to ${LEVEL_NEWEST}.`,
      );
    }
  }

  static read(system: (name: string) => Uint8Array | undefined, group: string): LevelState {
    return new LevelState(system(ROW), group);
  }

  /** The level of the entry that is being applied, or of the next one. */
  get current(): Level {
    return this.#current;
  }

  /** A level is never lowered. Returns false if this call changes nothing. */
  raise(level: Level): boolean {
    if (level <= this.#next) return false;
    this.#next = level;
    this.#dirty = true;
    return true;
  }

  endOfEntry(): void {
    if (this.#next === this.#current) return;
    this.#current = this.#next;
    this.#dirty = true;
  }

  writeChanges(put: (name: string, bytes: Uint8Array) => void): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    const out = new ByteWriter(4);
    out.u16(this.#current);
    // The state is being saved in the middle of the entry that raises the level.
    if (this.#next !== this.#current) out.u16(this.#next);
    put(ROW, out.copy());
  }
}
