/*
 * The commands with which a client library makes its writes exactly-once. SHERD.OPEN creates a session in a shard.
 * SHERD.ONCE gives a write a sequence number in that session, and the shard stores the reply under that number. A retry
 * then gets the stored reply instead of running again. SHERD.CLOSE deletes the session.
 */

import {
  type GroupId,
  hashTagOfSlot,
  LEVEL_NEWEST,
  latin1,
  latin1Bytes,
  SLOT_COUNT,
  type Slot,
  slot as toSlot,
} from "../../base/index.ts";
import {
  allCommands,
  arityFits,
  type CommandSpec,
  commandByName,
  type ErrorReply,
  err,
  errorReply,
  movedReply,
  once,
  openSession,
  parseInt64,
  proxyCommands,
  type Reply,
  SLOT_NOT_SERVED,
  validateCommand,
  wrongArity,
} from "../../execution/commands/index.ts";
import {
  CLIENT_SESSION_CLOSE,
  CLIENT_SESSION_OPEN,
  encodeSessionNumber,
  type SessionHeader,
} from "../../execution/state-machine/index.ts";
import type { ShardCommand } from "../dispatch/index.ts";
import { LOADING, NOT_AUTHENTICATED } from "./checks/index.ts";
import { type InFlightRequest, type RequestOwner, RewrittenRequest } from "./requests/index.ts";
import type { SharedState } from "./state/index.ts";

const INVALID_NUMBER = err("session ids and sequence numbers must be integers between 1 and 2^53 - 1");
const NOT_ALLOWED_IN_ONCE = err("SHERD.ONCE cannot wrap this command: it deduplicates only commands on keys and EXEC");
const INVALID_SLOT = err("Invalid slot");
const INVALID_MARKER = err("a marker has 8 to 64 digits and lowercase letters");
const MAY_NOT_WRITE = errorReply("NOPERM", "Only a user who may run some write command can have a session");

const CHANGES_DATA: readonly CommandSpec[] = allCommands
  .flatMap((spec) => spec.subcommands ?? spec)
  .filter(({ flags }) => flags.includes("write"));

const PEXPIREAT = commandByName(latin1Bytes("pexpireat")) as CommandSpec;
const XCLAIM = commandByName(latin1Bytes("xclaim")) as CommandSpec;
const MARKER = /^[0-9a-z]{8,64}$/;
const MARKER_BYTES_MAX = 64;

/**
 * Returns a write that changes nothing. No expiry time is below 0, so PEXPIREAT replies 0, but so do many real writes.
 * XCLAIM on a missing key fails with an error that quotes the key, which is thus a reply that no other write has stored.
 */
function writeWithoutEffect(slot: Slot, marker: Uint8Array | undefined): ShardCommand | ErrorReply {
  const tag = hashTagOfSlot(slot);
  if (marker === undefined) return { spec: PEXPIREAT, args: [tag, "0", "GT"].map(latin1Bytes) };
  const text = latin1(marker.subarray(0, MARKER_BYTES_MAX + 1));
  if (!MARKER.test(text)) return INVALID_MARKER;
  return { spec: XCLAIM, args: [`${tag}sherd-cancelled:${text}`, text, text, "0", "0-0"].map(latin1Bytes) };
}

/** Whether the command opens or closes a session, or cancels one of its writes. */
export const isSessionCommand = (spec: CommandSpec): boolean =>
  spec.family === "sessions" ||
  spec === proxyCommands.openSlot ||
  spec === proxyCommands.closeSlot ||
  spec === proxyCommands.cancelSlot;

/**
 * SHERD.ONCE deduplicates EXEC and the commands that run on a shard, which are those with an opcode. It also accepts:
 * - Any command with subcommands, because some subcommands, such as OBJECT ENCODING, run on a shard. The others, such
 *   as FUNCTION LOAD, run each time that they are sent.
 * - An unknown command, which gets its usual error later.
 */
const mayBeWrapped = (spec: CommandSpec | undefined): boolean =>
  spec === undefined || spec.opcode > 0 || spec.name === "exec" || spec.subcommands !== undefined;

/**
 * Checks a SHERD.ONCE, and parses its first three arguments. With `ackedBelow`, the client confirms that it has
 * received the replies for all lower sequence numbers, so the shard may discard them.
 */
export function parseOnce(args: readonly Uint8Array[], wrapped: CommandSpec | undefined): SessionHeader | ErrorReply {
  if (!arityFits(once, args.length)) return wrongArity(once.name);
  const [session, sequence, ackedBelow] = args as [Uint8Array, Uint8Array, Uint8Array];
  const [id, number, below] = [numberOf(session), numberOf(sequence), numberOf(ackedBelow)];
  if (id === undefined || number === undefined || below === undefined) return INVALID_NUMBER;
  if (!mayBeWrapped(wrapped)) return NOT_ALLOWED_IN_ONCE;
  return { session: id, sequence: number, ackedBelow: below, isFromClient: true };
}

/** A SHERD.OPEN or SHERD.CLOSE in flight. It keeps the client's arguments, which the shard's command lacks. */
class SessionRequest extends RewrittenRequest {
  readonly #clientArgs: readonly Uint8Array[];

  constructor(
    owner: RequestOwner,
    sent: ShardCommand,
    command: ShardCommand,
    slot: Slot,
    group: GroupId,
    arrivedUs: number,
  ) {
    super(owner, sent.spec, command, slot, group, arrivedUs);
    this.#clientArgs = sent.args;
  }

  override get clientArgs(): readonly Uint8Array[] {
    return this.#clientArgs;
  }
}

/** Builds the requests for one client's SHERD.OPEN and SHERD.CLOSE. Both are writes to the shard of their key. */
export class SessionCommands {
  readonly #client: RequestOwner;
  readonly #shared: Pick<SharedState, "node" | "timer" | "access">;
  /** The version of the cluster map when the client connected, or when it was last told to reload its slot map. */
  #knownMapVersion: number;

  constructor(client: RequestOwner, shared: Pick<SharedState, "node" | "timer" | "access">) {
    this.#client = client;
    this.#shared = shared;
    this.#knownMapVersion = shared.node.map.version;
  }

  /** Returns the request to send, or an error reply. */
  requestFor(spec: CommandSpec, args: readonly Uint8Array[]): InFlightRequest | Reply {
    const { node, timer } = this.#shared;
    const slot = spec.family === "proxy" ? this.#namedSlot(args) : this.#slotOfKey(spec, args);
    if (typeof slot !== "number") return slot;
    const group = node.shardOf(slot);
    if (group === undefined) return SLOT_NOT_SERVED;
    if (spec === proxyCommands.cancelSlot) return this.#cancellation({ spec, args }, slot, group);
    const command = shardSessionCommand(spec, args);
    if ("kind" in command) return command;
    if (spec === openSession && this.#mayHaveOutdatedSlotMap()) {
      this.#knownMapVersion = node.map.version;
      // This MOVED points to the same node. Its only purpose is to make the client reload its slot map.
      return movedReply(slot, node.map.nodes.get(node.id)?.addresses);
    }
    return new SessionRequest(this.#client, { spec, args }, command, slot, group, timer.arrivalUs());
  }

  /**
   * Being an ordinary write, a cancellation follows a slot that has moved, and waits for a prepared cross-shard batch
   * that has the same number.
   */
  #cancellation(sent: ShardCommand, slot: Slot, group: GroupId): InFlightRequest | Reply {
    const argsMax = this.#shared.node.requestLimits.rules.marksCancellations ? 4 : 3;
    if (sent.args.length < 3 || sent.args.length > argsMax) return wrongArity(sent.spec.name);
    const [session, sequence] = sent.args.slice(1, 3).map(numberOf);
    if (session === undefined || sequence === undefined) return INVALID_NUMBER;
    const command = writeWithoutEffect(slot, sent.args[3]);
    if ("kind" in command) return command;
    const request = new SessionRequest(this.#client, sent, command, slot, group, this.#shared.timer.arrivalUs());
    request.sessionHeader = { session, sequence, ackedBelow: sequence, isFromClient: true };
    return request;
  }

  /** The key only selects the shard. A client takes it from its first write, which may be a script with data in KEYS. */
  #slotOfKey(spec: CommandSpec, args: readonly Uint8Array[]): Slot | Reply {
    const { requestLimits: limits } = this.#shared.node;
    return validateCommand(spec, args, undefined, LEVEL_NEWEST, { ...limits, keyBytesMax: limits.argumentBytesMax });
  }

  /** A session takes room in its shard, so a user who may only read gets none. */
  #namedSlot([given]: readonly Uint8Array[]): Slot | Reply {
    const { user } = this.#client;
    if (user === undefined) return this.#shared.access.isAnonymousAccessUnknown ? LOADING : NOT_AUTHENTICATED;
    if (!CHANGES_DATA.some((spec) => user.commands.has(spec))) return MAY_NOT_WRITE;
    const number = given && parseInt64(given);
    return number !== undefined && number >= 0n && number < SLOT_COUNT ? toSlot(Number(number)) : INVALID_SLOT;
  }

  /**
   * Whether a cluster client may have missed that slots have moved.
   *
   * Such a client keeps one session for each range of slots, and reloads its slot map only after a MOVED. If a range is
   * split between two shards that this node leads, no write gets a MOVED. The client then keeps using one session for
   * two shards, and has to open a new one whenever its writes switch from one shard to the other.
   */
  #mayHaveOutdatedSlotMap(): boolean {
    const { layout, version } = this.#shared.node.map;
    const haveSlotsEverMoved = layout !== undefined;
    return this.#client.redirect && haveSlotsEverMoved && version !== this.#knownMapVersion;
  }
}

/** Translates SHERD.OPEN or SHERD.CLOSE into the internal command that the shard executes. */
function shardSessionCommand(spec: CommandSpec, args: readonly Uint8Array[]): ShardCommand | ErrorReply {
  const opens = spec === openSession || spec === proxyCommands.openSlot;
  if (args.length !== (opens ? 2 : 3)) return wrongArity(spec.name);
  const numbers = args.slice(1).map(numberOf);
  if (!numbers.every((number) => number !== undefined)) return INVALID_NUMBER;
  return { spec: opens ? CLIENT_SESSION_OPEN : CLIENT_SESSION_CLOSE, args: numbers.map(encodeSessionNumber) };
}

/** Accepts only positive integers that a JavaScript number represents exactly. */
function numberOf(text: Uint8Array): number | undefined {
  const value = parseInt64(text);
  return value !== undefined && value > 0 && value <= Number.MAX_SAFE_INTEGER ? Number(value) : undefined;
}
