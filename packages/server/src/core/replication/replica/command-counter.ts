import { databaseOf, type Slot, slot as toSlot, withDatabaseNumber } from "../../base/index.ts";
import {
  bulkLength,
  type CommandSpec,
  type QueuedCommand,
  type Reply,
  replyBytes,
  slotOfKey,
} from "../../execution/commands/index.ts";
import { isClientCommand } from "../../execution/state-machine/index.ts";

/** The approximate overhead of a string in RESP. It also serves as the size of a short reply such as OK. */
const FRAMING_BYTES = 6;

export interface CountedRequest {
  readonly spec: Pick<CommandSpec, "name" | "opcode" | "commandsIn">;
  readonly slot: Slot;
}

export interface CommandSink {
  addCommand(slot: Slot, bytes: number, args: readonly Uint8Array[]): void;
  addReply(slot: Slot, bytes: number): void;
}

/** A command without keys counts for slot 0, in which it runs when it is sent alone. */
function slotOfQueued({ spec, args, database }: QueuedCommand, transactionSlot: Slot): Slot {
  const key = spec.keysIn === undefined ? args[spec.keys.first - 1] : spec.keysIn(args)[0];
  return withDatabaseNumber(database ?? databaseOf(transactionSlot), key === undefined ? toSlot(0) : slotOfKey(key));
}

function bytesOfReply(reply: Reply): number {
  const { type } = reply;
  if (type === "bulk") return FRAMING_BYTES + bulkLength(reply);
  return type === "simple" || type === "integer" || type === "nil" ? FRAMING_BYTES : replyBytes(reply);
}

/**
 * Attributes clients' commands and their replies to the slot of their first key. Each command of a transaction counts by
 * itself, so the result does not depend on how a client or a proxy has grouped them.
 */
export class CommandCounter {
  readonly #sink: CommandSink;
  /** The slots of each transaction's commands, until its reply. Internal commands have none. */
  readonly #slots: WeakMap<CountedRequest, (Slot | undefined)[]> = new WeakMap();

  constructor(sink: CommandSink) {
    this.#sink = sink;
  }

  countRequest(request: CountedRequest, args: readonly Uint8Array[]): void {
    const { spec, slot } = request;
    if (!isClientCommand(spec.opcode)) return;
    if (spec.commandsIn === undefined) return this.#count(spec.name, slot, args);
    const slots: (Slot | undefined)[] = [];
    for (const command of spec.commandsIn(args)) {
      const own = isClientCommand(command.spec.opcode) ? slotOfQueued(command, slot) : undefined;
      slots.push(own);
      if (own !== undefined) this.#count(command.spec.name, own, command.args);
    }
    this.#slots.set(request, slots);
  }

  countReply(request: CountedRequest, reply: Reply): void {
    const { spec, slot } = request;
    if (!isClientCommand(spec.opcode)) return;
    const slots = spec.commandsIn === undefined ? undefined : this.#slots.get(request);
    if (slots === undefined || reply.type !== "array") return this.#sink.addReply(slot, bytesOfReply(reply));
    for (let at = 0; at < reply.items.length; at += 1) {
      const own = slots[at];
      if (own !== undefined) this.#sink.addReply(own, bytesOfReply(reply.items[at] as Reply));
    }
  }

  #count(name: string, slot: Slot, args: readonly Uint8Array[]): void {
    let bytes = name.length + FRAMING_BYTES * (args.length + 2);
    for (let i = 0; i < args.length; i += 1) bytes += (args[i] as Uint8Array).length;
    this.#sink.addCommand(slot, bytes, args);
  }
}
