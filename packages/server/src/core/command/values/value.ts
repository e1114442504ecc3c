import { LEVEL_3, REPLY_BYTES_MAX, type Slot, VALUE_BYTES_MAX } from "../../base/index.ts";
import { newRow, type Row, type RowKind } from "../../store/index.ts";
import {
  FIRST_EXCLUSIVE_PAGE,
  hashMember,
  hasLegacyId,
  missPage,
  PageMissing,
  type Saved,
  type Shape,
  type Tree,
  TreeValue,
} from "../../tree/index.ts";
import { err } from "../errors.ts";
import { replyBytes } from "../replies.ts";
import { slotFor } from "../slots.ts";
import { WRONG_TYPE } from "../string-row.ts";
import { type CommandContext, type CommandSpec, NOT_RESIDENT, type Reply } from "../types.ts";
import { withExclusiveId } from "./exclusive-id.ts";

export type Answer = Reply | typeof NOT_RESIDENT;
type Run = NonNullable<CommandSpec["run"]>;

/** Ends a command without effect: this is its reply. */
export class Refusal extends Error {
  override readonly name = "Refusal";
  readonly reply: Reply;

  constructor(reply: Reply) {
    super("refused");
    this.reply = reply;
  }
}

/** The refusal of arguments that `parse` cannot read, for `CommandSpec.check`. */
export const checked =
  (parse: (args: readonly Uint8Array[]) => unknown): NonNullable<CommandSpec["check"]> =>
  (args) => {
    try {
      parse(args);
      return undefined;
    } catch (error) {
      if (error instanceof Refusal) return error.reply;
      throw error;
    }
  };

/** A command that works on values may end anywhere before its first effect: where a page is missing, or with a refusal. */
export const onValues =
  (run: (context: CommandContext, slot: Slot, args: readonly Uint8Array[]) => Answer): Run =>
  (context, slot, args) => {
    try {
      return run(context, slot, args);
    } catch (error) {
      if (error instanceof PageMissing) return NOT_RESIDENT;
      if (error instanceof Refusal) return error.reply;
      throw error;
    }
  };

/** What a type is made of. */
export interface ValueType {
  readonly kind: RowKind;
  readonly shapes: readonly Shape[];
  /** The key stays with its last member. */
  readonly staysEmpty?: boolean;
}

const TOO_LONG = err(`a member and its value are at most ${VALUE_BYTES_MAX} bytes long together`);

/** Refuses what no page could hold. */
export function mustFit(member: Uint8Array, value: Uint8Array): void {
  if (member.length + value.length > VALUE_BYTES_MAX) throw new Refusal(TOO_LONG);
}

const hashed = new Uint8Array(6);

/** The value of a key, while a command works on it. */
export class Value {
  readonly context: CommandContext;
  readonly slot: Slot;
  readonly key: Uint8Array;
  readonly type: ValueType;
  readonly row: Row | null;
  readonly stored: TreeValue;
  /** The first of its trees, by which its members are counted. */
  readonly tree: Tree;

  constructor(context: CommandContext, given: Slot, key: Uint8Array, type: ValueType, row: Row | null) {
    this.context = context;
    const slot = slotFor(given, key);
    this.slot = slot;
    this.key = key;
    this.type = type;
    this.row = row;
    this.stored = new TreeValue(type.shapes, row === null ? undefined : row.payload, context.values, slot);
    this.tree = this.stored.tree(0);
    if (row !== null && context.level >= LEVEL_3 && hasLegacyId(row.payload)) {
      this.stored.pages.next = Math.max(this.stored.pages.next, FIRST_EXCLUSIVE_PAGE);
    }
  }

  /** By which members are ordered; valid until the next one is asked for. */
  hash(member: Uint8Array): Uint8Array {
    hashMember(member, hashed, this.context.values.seeds);
    return hashed;
  }

  /** In a tree in the order of members' hashes: goes to the member; false: there is none. */
  seek(member: Uint8Array, tree: Tree = this.tree): boolean {
    return tree.seek(this.hash(member), member);
  }

  /** Goes to where the member is, for the pages that it takes. */
  look(member: Uint8Array, tree: Tree): void {
    this.seek(member, tree);
  }

  /** Behind a `seek` that did not find it. */
  insert(member: Uint8Array, value: Uint8Array, tree: Tree = this.tree): void {
    mustFit(member, value);
    tree.insert(this.hash(member), member, value);
  }

  /** See `saveAll`. */
  save(expiresAtMs?: number): void {
    const saved = savedOf(this);
    mayWrite(this, writtenBytes(saved));
    keep(this, checkedForLevel(this, saved), expiresAtMs);
  }
}

/** Throws when the key's row is not in memory, or of another type. Null: there is none. */
export function rowOf(context: CommandContext, slot: Slot, key: Uint8Array, { kind }: ValueType): Row | null {
  const row = context.get(slot, key);
  if (row === undefined) missPage();
  if (row !== null && row.kind !== kind) throw new Refusal(WRONG_TYPE);
  return row;
}

/** The key's value, or an empty one. */
export const valueOf = (context: CommandContext, slot: Slot, key: Uint8Array, type: ValueType): Value =>
  new Value(context, slot, key, type, rowOf(context, slot, key, type));

/** Undefined: there is none. */
export function findValue(context: CommandContext, slot: Slot, key: Uint8Array, type: ValueType): Value | undefined {
  const row = rowOf(context, slot, key, type);
  return row === null ? undefined : new Value(context, slot, key, type, row);
}

/** The first effect of a command, and the last thing that may refuse it: nothing may be missing behind it. */
export function saveAll(values: readonly Value[], expiresAtMs?: number): void {
  const saved = values.map((value) => {
    const one = savedOf(value);
    return one === undefined ? undefined : { ...one, payload: one.payload.slice() };
  });
  let bytes = 0;
  for (const one of saved) bytes += writtenBytes(one);
  mayWrite(values[0], bytes);
  const ready = values.map((value, at) => checkedForLevel(value, saved[at]));
  for (const [at, value] of values.entries()) keep(value, ready[at], expiresAtMs);
}

/** Page numbers have 32 bits and are never used again. */
const PAGE_NUMBER_MAX = 2 ** 32 - 1;
const NO_PAGE_NUMBERS = err(
  "the key has used up its 2^32 page numbers and cannot grow; read its elements and write them to a new key",
);

/** From level 3 on, a value is saved only if it cannot overwrite pages of its own or of another value. */
function checkedForLevel(value: Value, saved: Saved | undefined): Saved | undefined {
  if (saved === undefined || value.context.level < LEVEL_3) return saved;
  if (value.stored.pages.next > PAGE_NUMBER_MAX) throw new Refusal(NO_PAGE_NUMBERS);
  return withExclusiveId(value, saved);
}

/** Undefined: the value is empty, and goes. */
const savedOf = ({ tree, type, stored }: Value): Saved | undefined =>
  tree.count === 0 && type.staysEmpty !== true ? undefined : stored.save();

/** What `keep` writes beside the head row. */
function writtenBytes(saved: Saved | undefined): number {
  if (saved === undefined) return 0;
  let bytes = 0;
  if (saved.pages.size > 0) for (const page of saved.pages.values()) bytes += page === null ? 0 : page.length;
  for (const edit of saved.edits) bytes += edit.bytes;
  return bytes;
}

function mayWrite(value: Value | undefined, bytes: number): void {
  if (value?.context.walk(bytes) === false) throw new PageMissing("the command changes too much");
}

function keep(
  { context, slot, key, type, row }: Value,
  saved: Saved | undefined,
  expiresAtMs: number | undefined,
): void {
  if (saved === undefined) {
    // Its pages go with the row that names them.
    if (row !== null) context.delete(slot, key);
    return;
  }
  const { id, pages, edits, cut, payload } = saved;
  if (pages.size > 0) for (const [page, bytes] of pages) context.values.putPage(slot, id, page, bytes);
  for (const edit of edits) context.values.editPage(slot, id, edit);
  if (cut.length > 0) context.values.cut(slot, id, cut);
  const end = expiresAtMs ?? (row === null ? 0 : row.expiresAtMs);
  context.put(slot, key, newRow(type.kind, end, context.version, payload));
}

export const REPLY_TOO_LARGE: Reply = err(`the reply exceeds ${REPLY_BYTES_MAX} bytes; ask for less at once`);

/** Items of a reply, which is refused when it becomes too large. */
export class Items {
  readonly items: Reply[] = [];
  #bytes = 0;

  add(item: Reply): void {
    this.#bytes += replyBytes(item);
    if (this.#bytes > REPLY_BYTES_MAX) throw new Refusal(REPLY_TOO_LARGE);
    this.items.push(item);
  }

  bulk(bytes: Uint8Array): void {
    this.add({ type: "bulk", bytes });
  }

  /** Each with the one behind it. */
  get pairs(): (readonly [Reply, Reply])[] {
    const pairs: (readonly [Reply, Reply])[] = [];
    for (let i = 0; i < this.items.length; i += 2) pairs.push([this.items[i] as Reply, this.items[i + 1] as Reply]);
    return pairs;
  }
}

interface Searched<In> {
  readonly tree: In;
  look(member: Uint8Array, tree: In): void;
}

/**
 * Runs a step for each of several members. Where a page is missing for one, the others are looked for as well: a command that began
 * again for each page would take quadratic time.
 */
export function eachMember<In>(
  value: Searched<In>,
  members: readonly Uint8Array[],
  step: (member: Uint8Array, at: number) => void,
  tree: In = value.tree,
): void {
  let at = 0;
  try {
    for (; at < members.length; at += 1) step(members[at] as Uint8Array, at);
  } catch (error) {
    if (error instanceof PageMissing)
      for (at += 1; at < members.length; at += 1) look(value, members[at] as Uint8Array, tree);
    throw error;
  }
}

function look<In>(value: Searched<In>, member: Uint8Array, tree: In): void {
  try {
    value.look(member, tree);
  } catch (error) {
    if (!(error instanceof PageMissing)) throw error;
  }
}
