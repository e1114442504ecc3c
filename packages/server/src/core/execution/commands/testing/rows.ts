import {
  hashSlotOf,
  LEVEL_2_COMMAND_WORK_BYTES_MAX,
  LEVEL_2_REPLY_BYTES_MAX,
  LEVEL_NEWEST,
  type Level,
  latin1,
  latin1Bytes,
  SLOT_COUNT,
  type Slot,
  slot,
  withDatabaseNumber,
} from "../../../base/index.ts";
import { idOf, topPagesOf } from "../../../storage/btree/index.ts";
import { type Row, RowKind, type ScannedKey } from "../../../storage/store/index.ts";
import type { ShardScripts } from "../../scripting/index.ts";
import { testScripts } from "../../scripting/testing/scripts.ts";
import {
  ABORTED,
  array,
  type CommandContext,
  type CommandSpec,
  commandByName,
  doubleText,
  type Reply,
  type RowChange,
  type RowEdit,
  shardCommandOf,
  validateCommand,
  valueKeysOf,
} from "../index.ts";
import { runHandler } from "../machinery/runtime/abort.ts";
import { type KeyPage } from "../machinery/runtime/key-page.ts";
import { type Handler } from "../types.ts";
import { MapPages } from "./map-pages.ts";
import { keysInMap, nameOf } from "./names.ts";

/** A `CommandContext` over a map, whose log time the test controls. Keys in `absent` are treated as not in memory. */
export class Rows implements CommandContext {
  nowMs = 0;
  version = 7;
  /** Misses are not counted, so that tests see what the handler itself does after one. */
  readonly missCount = 0;
  level: Level = LEVEL_NEWEST;
  readonly latin1 = latin1;
  readonly workLeft = LEVEL_2_COMMAND_WORK_BYTES_MAX;
  readonly replyBytesMax: number = LEVEL_2_REPLY_BYTES_MAX;
  readonly scripts: ShardScripts = testScripts().scripts;
  readonly pages: MapPages = new MapPages();
  readonly rows: Map<string, Row> = new Map();
  readonly absent: Set<string> = new Set();
  readonly uses: Map<string, number> = new Map();
  /** The keys whose values the running command declares that it reads. For other keys it may read only the metadata. */
  #values: ReadonlySet<string> | undefined;

  get(at: Slot, key: Uint8Array): Row | null | undefined {
    // Cost estimates cover only strings. A collection is a short row plus pages.
    if (this.#values?.has(latin1(key)) === false && this.metadata(at, key)?.kind === RowKind.string)
      throw new Error(`the command's spec does not say that it looks at the value of ${latin1(key)}`);
    return this.metadata(at, key);
  }

  metadata(at: Slot, key: Uint8Array): Row | null | undefined {
    if (this.absent.has(latin1(key))) return undefined;
    const row = this.rows.get(nameOf(at, key));
    return row === undefined || (row.expiresAtMs !== 0 && row.expiresAtMs <= this.nowMs) ? null : row;
  }

  accessCountOf(key: Uint8Array): number {
    return this.uses.get(latin1(key)) ?? 0;
  }

  exists(at: Slot, key: Uint8Array): boolean | undefined {
    const row = this.metadata(at, key);
    return row === undefined ? undefined : row !== null;
  }

  put(at: Slot, key: Uint8Array, row: Row): void {
    this.change([{ slot: at, key, row }]);
  }

  editRow(at: Slot, key: Uint8Array, edit: RowEdit): void {
    const row = this.rows.get(nameOf(at, key)) as Row;
    if (row.payload.length !== edit.lengthBefore) throw new Error("a change is of the row as it is");
    const room = new Uint8Array(Math.max(edit.lengthBefore, edit.lengthAfter));
    room.set(row.payload);
    edit.applyInPlace(room);
    this.rows.set(nameOf(at, key), { ...row, version: this.version, payload: room.slice(0, edit.lengthAfter) });
  }

  change(changes: readonly RowChange[]): void {
    const idOfRow = (row: Row | null | undefined): number =>
      row === null || row === undefined || row.kind === RowKind.string ? 0 : idOf(row.payload);
    const stay = new Set(changes.map(({ row }) => idOfRow(row)));
    for (const { slot: at, key, row } of changes) {
      const before = this.rows.get(nameOf(at, key));
      const id = idOfRow(before);
      if (id !== 0 && !stay.has(id)) this.pages.unlink(slot(0), id, topPagesOf((before as Row).payload));
      if (row === null) this.rows.delete(nameOf(at, key));
      else this.rows.set(nameOf(at, key), { ...row, payload: row.payload.slice() });
    }
  }

  expiryCutoffMs(): number {
    return this.nowMs;
  }

  isUnexpired(expiresAtMs: number): boolean {
    return expiresAtMs === 0 || expiresAtMs > this.nowMs;
  }

  slotIn(database: number, at: Slot): Slot {
    return withDatabaseNumber(database, at);
  }

  lastSwapOf(): number {
    return 0;
  }

  delete(at: Slot, key: Uint8Array): boolean {
    const found = this.metadata(at, key) !== null;
    this.change([{ slot: at, key, row: null }]);
    return found;
  }

  lengthOf(at: Slot, key: Uint8Array): number | undefined {
    const row = this.metadata(at, key);
    return row === undefined ? undefined : (row?.payload.length ?? 0);
  }

  keysOf(at: Slot): readonly ScannedKey[] {
    return keysInMap(this.rows, at).filter(({ expiresAtMs }) => this.isUnexpired(expiresAtMs));
  }

  keyPage(from: Slot): KeyPage {
    return { keys: this.keysOf(from).filter((key) => key.slot >= hashSlotOf(from)), end: SLOT_COUNT };
  }

  keyCount(at: Slot): number {
    return this.keysOf(at).length;
  }

  charge(): boolean {
    return true;
  }

  /** Validates and runs a command as a node does, except that all keys count as being in one slot. */
  run(name: string, ...args: readonly (string | Uint8Array)[]): Reply | typeof ABORTED {
    const bytes = args.map((arg) => (typeof arg === "string" ? latin1Bytes(arg) : arg));
    const spec = shardCommandOf(commandByName(latin1Bytes(name)) as CommandSpec, bytes);
    const admitted = validateCommand(spec, bytes, undefined, this.level);
    if (typeof admitted !== "number" && !(admitted.type === "error" && admitted.kind === "CROSSSLOT")) return admitted;
    this.#values = spec.keysIn !== undefined ? undefined : new Set(valueKeysOf(spec, bytes).map(latin1));
    this.scripts.begin(false);
    const at = typeof admitted === "number" ? admitted : slot(0);
    const reply = runHandler(spec.run as Handler, this, at, bytes);
    if (reply !== ABORTED) this.scripts.commit();
    this.#values = undefined;
    if (reply !== ABORTED && reply.type !== "error" && !spec.replies.includes(reply.type)) {
      throw new Error(`${name} does not declare the reply type ${reply.type}`);
    }
    return reply;
  }

  /** Runs a command and formats its reply on one line, in the style of redis-cli. */
  ask(line: string): string {
    const [name, ...args] = line.split(" ");
    const reply = this.run(name as string, ...args);
    if (reply === ABORTED) throw new Error(`${line}: a row is not in memory`);
    return shown(reply);
  }
}

export function shown(reply: Reply): string {
  switch (reply.type) {
    case "simple":
      return reply.text;
    case "bulk":
      return `"${latin1(reply.bytes)}"`;
    case "nil":
    case "nilArray":
      return "(nil)";
    case "boolean":
    case "integer":
      return String(reply.value);
    case "error":
      return `(error) ${reply.kind} ${reply.text}`;
    case "array":
    case "set":
      return `[${reply.items.map(shown).join(" ")}]`;
    case "double":
      return `"${doubleText(reply.value, LEVEL_NEWEST, reply.decimals)}"`;
    case "bigNumber":
      return `"${reply.text}"`;
    case "byProtocol":
      return shown(reply.items[0]);
    case "mapOrPairs":
      return shown(array(reply.entries.map(array)));
    case "map":
    case "pairs":
      return `[${reply.entries.flat().map(shown).join(" ")}]`;
    default:
      throw new RangeError(`no test needs ${reply.type}`);
  }
}
