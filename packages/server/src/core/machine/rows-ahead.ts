import { APPLY_AHEAD_ROWS_MAX, type Slot } from "../base/index.ts";
import { type CommandSpec, keysOf, slotFor, valuePositions } from "../command/index.ts";
import type { Env } from "../env/index.ts";
import { type RowNeed, type Space, WARMED_KEYS_MAX } from "../store/index.ts";
import type { Databases } from "./databases.ts";
import { type CommandView, EntryDecoder, type FirstArguments } from "./entry.ts";
import { operationTraits } from "./internal-commands.ts";
import type { Read } from "./types.ts";

/**
 * When a command has to wait for its rows, those that so many commands behind it name are read with them: enough for a few reads of the
 * engine, and so few that looking at them again for each command that waits takes no time.
 */
const APPLY_AHEAD_COMMANDS = 256;
/** One key alone has nothing to wait together with. */
const WARMED_KEYS_MIN = 2;

/** Which rows commands will probably want, before they run: so most are in memory in time, and in the processor's cache. */
export class RowsAhead implements FirstArguments {
  readonly #env: Pick<Env, "latin1">;
  readonly #space: Space;
  readonly #commands: (opcode: number) => CommandSpec | undefined;
  readonly #databases: Databases;
  /** The keys of a small shard are in the CPU cache anyway. */
  readonly #isWorthWarming: () => boolean;
  readonly #scout: EntryDecoder = new EntryDecoder();

  constructor(
    env: Pick<Env, "latin1">,
    space: Space,
    commands: (opcode: number) => CommandSpec | undefined,
    databases: Databases,
    isWorthWarming: () => boolean,
  ) {
    this.#isWorthWarming = isWorthWarming;
    this.#env = env;
    this.#space = space;
    this.#commands = commands;
    this.#databases = databases;
  }

  /** Of an entry's commands. `where`: for the error when it cannot be read. */
  rowsOf(data: Uint8Array, where: string): RowNeed[] {
    const rows: RowNeed[] = [];
    this.#scout.open(data, where);
    while (this.#scout.next()) this.#add(this.#scout.command, rows);
    return rows;
  }

  /** To the rows that a command waits for, those of some commands behind it. */
  addBehind(decoder: EntryDecoder, rows: RowNeed[]): RowNeed[] {
    const scout = this.#scout;
    scout.follow(decoder);
    let left = APPLY_AHEAD_COMMANDS;
    for (; left > 0 && rows.length < APPLY_AHEAD_ROWS_MAX && scout.next(); left -= 1) this.#add(scout.command, rows);
    return rows;
  }

  /** Warms the first keys of some commands behind the one that the decoder stands at. Returns of how many. */
  warmBehind(decoder: EntryDecoder): number {
    if (decoder.left < WARMED_KEYS_MIN || !this.#isWorthWarming()) return decoder.left;
    const count = decoder.skim(WARMED_KEYS_MAX, this);
    this.#space.warm();
    return count;
  }

  /** The same of reads, from one of them on. */
  warmReads(reads: readonly Read[], from: number): void {
    const end = Math.min(reads.length, from + WARMED_KEYS_MAX);
    if (end - from < WARMED_KEYS_MIN || !this.#isWorthWarming()) return;
    for (let at = from; at < end; at += 1) {
      const { request, args } = reads[at] as Read;
      const key = args[0];
      if (key !== undefined) this.#expect(request.spec, request.slot, key, 0, key.length);
    }
    this.#space.warm();
  }

  first(opcode: number, slot: Slot, bytes: Uint8Array, from: number, to: number): void {
    this.#expect(this.#commands(opcode), slot, bytes, from, to);
  }

  #expect(spec: CommandSpec | undefined, slot: Slot, bytes: Uint8Array, from: number, to: number): void {
    if (spec?.keys.first === 1) this.#space.expect(this.#databases.placeOf(slot), bytes, from, to);
  }

  /** The heads of its keys, with values that are short: which others it will look at, only running it tells. */
  #add({ opcode, slot: given, args }: CommandView, rows: RowNeed[]): void {
    const spec = this.#commands(opcode);
    const isOperation = operationTraits(opcode)?.hasKey === true;
    const keys = isOperation ? args.slice(0, 1) : spec === undefined ? [] : keysOf(spec, args);
    // Who looks at no value only replaces or removes, which takes less.
    const blind = spec !== undefined && spec.keysIn === undefined && valuePositions(spec, args).first === 0;
    for (const key of keys) {
      // Whoever finds keys that have ended knows them as the store does.
      const slot = isOperation ? given : slotFor(this.#databases.placeOf(given), key);
      const known = blind ? this.#space.endOf(slot, key) : this.#space.head(slot, key);
      if (known === undefined) rows.push({ slot, key: this.#env.latin1(key), headOnly: true });
    }
  }
}
