import { bytesEqual, concatBytes, type GroupId, type Lsn, lsnAt, type Slot, u16At } from "../base/index.ts";
import {
  type CommandPart,
  DECISION_CODEC,
  type Decision,
  decodeAssembledCommand,
  decodeCommandPart,
  EntryDecoder,
  Opcode,
  tryDecode,
} from "../execution/state-machine/index.ts";
import { type Entry, EntryKind } from "../raft/index.ts";

export interface LoggedOperation {
  readonly lsn: Lsn;
  readonly opcode: number;
  readonly slot: Slot;
  readonly args: readonly Uint8Array[];
}

export const hasCommands = ({ kind, data }: Entry): boolean => kind === EntryKind.normal && data.length > 0;

/** Finds some log operations in one group's entries without applying them, also those that were logged in parts. */
export class OperationReader {
  readonly #group: GroupId;
  readonly #opcodes: readonly number[];
  readonly #decoder: EntryDecoder = new EntryDecoder();
  #parts: CommandPart[] = [];

  constructor(group: GroupId, opcodes: readonly number[]) {
    this.#group = group;
    this.#opcodes = opcodes;
  }

  /** Skips the commands before `fromLsn`. */
  read(entry: Entry, fromLsn: Lsn = 0): LoggedOperation[] {
    const found: LoggedOperation[] = [];
    if (!hasCommands(entry)) return found;
    const decoder = this.#decoder;
    decoder.open(entry.data, `shard ${this.#group}, index ${entry.index}`);
    for (let position = 0; decoder.next(); position += 1) {
      const lsn = lsnAt(entry.index, position);
      if (lsn < fromLsn) continue;
      const { opcode, slot, args } = decoder.command;
      if (this.#opcodes.includes(opcode)) found.push({ lsn, opcode, slot, args });
      else if (opcode === Opcode.stagePart) this.addPart(decodeCommandPart(args));
      else if (opcode === Opcode.dropStaged && this.#stagedBytesOf(args[0] as Uint8Array) > 0) this.#parts = [];
      else if (opcode === Opcode.runStaged && this.#stagedBytesOf(args[0] as Uint8Array) === this.#parts[0]?.totalBytes)
        found.push({
          lsn,
          slot,
          ...decodeAssembledCommand(concatBytes(this.#parts.splice(0).map(({ bytes }) => bytes))),
        });
    }
    return found;
  }

  /** Accepts the same parts as `StagingFeature`, if they belong to a wanted operation. */
  addPart(part: CommandPart): void {
    if (part.offset === 0) this.#parts = this.#opcodes.includes(u16At(part.bytes, 0)) ? [part] : [];
    else if (this.#stagedBytesOf(part.id) === part.offset) this.#parts.push(part);
  }

  #stagedBytesOf(id: Uint8Array): number {
    const last = this.#parts.at(-1);
    return last !== undefined && bytesEqual(last.id, id) ? last.offset + last.bytes.length : 0;
  }
}

/** Decodes a commit record. One that was logged in another term than that of its batch has no effect. */
export function decisionOf({ args }: LoggedOperation, { term }: Entry): Decision | undefined {
  const decision = tryDecode(DECISION_CODEC, args[0] as Uint8Array);
  return decision?.batch.term === term ? decision : undefined;
}
