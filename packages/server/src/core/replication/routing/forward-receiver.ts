/**
 * The receiving side of forwarding. `ForwardReceiver` validates a command that a node has sent in a `Forward` message,
 * and turns it into a `ForwardedRequest`. That request then goes through the `Router` like one of a local client.
 */

import {
  type GroupId,
  hashSlotOf,
  hasMultiSlotFlag,
  META_GROUP,
  type NodeId,
  type RateLimitedLog,
  REQUEST_LIMITS,
  type Slot,
  u32At,
  utf8Bytes,
} from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import {
  type CommandSpec,
  databaseChangesOf,
  type ErrorReply,
  type ExceptionHandler,
  err,
  isUnloggedError,
  keysOf,
  noEffectError,
  type Reply,
  scriptCallsOf,
  validateCommand,
} from "../../execution/commands/index.ts";
import {
  ANNOUNCE,
  FETCH,
  isValidKeyRead,
  keyReadOf,
  MAP_VERSION,
  MEMBERS,
  Opcode,
  operationTraits,
  REFUSE,
  type SessionHeader,
  USERS,
  VALIDATE,
  type WriterId,
} from "../../execution/state-machine/index.ts";
import {
  decodeAnnouncement,
  decodeMapEdit,
  decodeMembersChange,
  decodeUsersChange,
  EDIT_MAP,
} from "../cluster/index.ts";
import type { Forward, ForwardReply } from "../messages/index.ts";
import type { Request, TermConfirmation } from "../replica/index.ts";
import { type RoutingDependencies } from "./dependencies.ts";

const WRONG_SLOT: ErrorReply = err(
  "the shard's leader finds the keys in another slot or shard; the nodes run incompatible versions",
);
const UNREADABLE_USERS_CHANGE: ErrorReply = err(
  "the change of users cannot be read; the nodes run incompatible versions",
);
const UNREADABLE_MEMBERS_CHANGE: ErrorReply = err(
  "the change of members cannot be read; the nodes run incompatible versions",
);
const UNREADABLE_ANNOUNCEMENT: ErrorReply = err("the announcement names no node; the nodes run incompatible versions");

/**
 * Validates a forwarded command, and returns its specification or an error. The sender has validated the command, but
 * the receiver does not rely on that: an entry that cannot be applied would stop every replica of the shard.
 */
export function validateForward(
  forward: Forward,
  commandOf: (opcode: number) => CommandSpec | undefined,
): CommandSpec | ErrorReply {
  const { group, opcode, args } = forward;
  // The meta group takes only changes of the cluster map, and the query for its version. One such change is an
  // *announcement*, in which a node reports its addresses.
  if (group === META_GROUP) {
    const [argument, ...rest] = args;
    const hasOneArgument = argument !== undefined && rest.length === 0;
    if (opcode === ANNOUNCE.opcode)
      return hasOneArgument && decodeAnnouncement(argument) !== undefined ? ANNOUNCE : UNREADABLE_ANNOUNCEMENT;
    if (opcode === USERS.opcode)
      return hasOneArgument && decodeUsersChange(argument) !== undefined ? USERS : UNREADABLE_USERS_CHANGE;
    if (opcode === MEMBERS.opcode)
      return hasOneArgument && decodeMembersChange(argument) !== undefined ? MEMBERS : UNREADABLE_MEMBERS_CHANGE;
    if (opcode === EDIT_MAP.opcode && hasOneArgument && decodeMapEdit(argument) !== undefined) return EDIT_MAP;
    if (opcode === MAP_VERSION.opcode && args.length === 0) return MAP_VERSION;
    return unknownCommand(opcode);
  }
  // A shard takes the commands of clients, log operations, and three kinds of internal reads:
  // - `replicationProgress` asks the leader how far its followers have replicated the log.
  // - FETCH reads rows for the coordinator, and VALIDATE checks them.
  // - The reads that `keyReadOf` knows list or count the shard's keys, for example on behalf of SCAN or DBSIZE.
  if (opcode === Opcode.replicationProgress) {
    const isValid = args.length === 1 && args.every((arg) => arg.length === 4 && u32At(arg, 0) === group);
    return (isValid ? commandOf(opcode) : undefined) ?? unknownCommand(opcode);
  }
  if (opcode === FETCH.opcode && args.length === 1) return FETCH;
  if (opcode === VALIDATE.opcode && args.length === 1) return VALIDATE;
  const operation = operationTraits(opcode);
  if (operation !== undefined) return operation.forwarded(args) ?? unknownCommand(opcode);
  const keyRead = keyReadOf(opcode);
  if (keyRead !== undefined) return isValidKeyRead(keyRead, args) ? keyRead : unknownCommand(opcode);
  const spec = commandOf(opcode);
  if (spec?.run === undefined) return unknownCommand(opcode);
  let bytes = 0;
  for (const arg of args) bytes += arg.length;
  if (bytes > REQUEST_LIMITS.commandBytesMax) {
    return err(`the command is ${bytes} bytes long; at most ${REQUEST_LIMITS.commandBytesMax} are allowed`);
  }
  // Slots can move, so the sender's cluster map may differ from this node's. The validation therefore assumes that every
  // slot is in the shard that the sender has named. The shard's state machine rejects the keys that it does not own.
  const slot = validateCommand(spec, args, () => group);
  // A command without keys may run in any slot of the shard.
  if (typeof slot === "number") {
    return slotsAgree(forward.slot, slot) || keysOf(spec, args).length === 0 ? spec : WRONG_SLOT;
  }
  return slot.type === "error" ? slot : WRONG_SLOT;
}

/**
 * Whether the slot that the sender gave agrees with the slot that this node has computed from the keys. If the keys may
 * be in several slots, any slot will do, because an EXEC with watched keys may be
 * sent with a slot other than that of its first key.
 */
const slotsAgree = (sent: Slot, computed: Slot): boolean => hasMultiSlotFlag(sent) || hashSlotOf(sent) === computed;

const unknownCommand = (opcode: number): ErrorReply =>
  err(`the shard's leader does not know command ${opcode}: it runs another version of sherd than this node`);

/**
 * Sends a response to the node that forwarded a command. The *response* is the message between the two nodes. It
 * usually contains the command's *reply*, which is the result for the client.
 *
 * If the link is congested and no more replies can be buffered, the reply is dropped. For a `repeatable` command, the
 * forwarding node is then told to send the command again.
 */
export type ReplyTarget = (to: NodeId, response: ForwardReply, repeatable: boolean) => void;

/**
 * A command that another node has forwarded. Its reply goes back to that node. If this node is not the leader, the
 * command is returned to that node without having run.
 */
export class ForwardedRequest implements Request {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  readonly slot: Forward["slot"];
  readonly redirect = false;
  readonly allowStale = false;
  readonly sessionHeader?: SessionHeader;
  readonly pipelineId: number | undefined;
  /** Identifies a client with CLIENT TRACKING NOLOOP, which gets no invalidations for its own writes. */
  readonly writer: WriterId | undefined;
  /** For a read from a follower: that follower's Raft term. With it, the leader may skip the ReadIndex round. */
  readonly confirmation: TermConfirmation | undefined;
  readonly group: GroupId;
  /**
   * The error, if the command has failed validation. A leader replies with this error. Any other node returns the
   * command to its sender.
   */
  readonly refusal: ErrorReply | undefined;
  readonly #id: number;
  /** For a read: the client's id on the sending node. The leader uses it to serve the clients' reads fairly. */
  readonly #client: number | undefined;
  readonly #from: NodeId;
  readonly #respond: ReplyTarget;
  /** The response must list the commands that a script has called, for MONITOR or CLIENT TRACKING on the sender. */
  readonly #traced: boolean;
  /** The command is a read that was retried, so later requests may have run before it. The response reports this. */
  #isLate = false;

  constructor(validated: CommandSpec | ErrorReply, forward: Forward, from: NodeId, respond: ReplyTarget) {
    const refused = "kind" in validated;
    this.spec = refused ? REFUSE : validated;
    this.refusal = refused ? validated : undefined;
    this.args = forward.args;
    this.slot = forward.slot;
    // The meta group has no sessions.
    if (forward.sessionHeader !== undefined && forward.group !== META_GROUP) this.sessionHeader = forward.sessionHeader;
    this.pipelineId = forward.pipelineId;
    this.writer = forward.writer;
    this.confirmation = forward.confirmation;
    this.group = forward.group;
    this.#id = forward.id;
    this.#client = forward.client;
    this.#from = from;
    this.#traced = forward.traced === true;
    this.#respond = respond;
  }

  complete(reply: Reply): void {
    // A node takes an error in its session for the stored reply, which holds for all attempts of the write.
    if (isUnloggedError(reply) && this.sessionHeader !== undefined && this.sessionHeader.isFromClient !== true)
      return this.returnToSender();
    const response = { id: this.#id, reply, late: this.#isLate };
    const scriptCalls = this.#traced || databaseChangesOf(reply) !== undefined ? scriptCallsOf(reply) : undefined;
    // On a congested link, the sender of a read is told "not run, send it again" instead of the reply. That would be
    // false for a write in a session, which may have taken effect.
    const mayReportNotRun = this.sessionHeader === undefined;
    this.#respond(this.#from, scriptCalls === undefined ? response : { ...response, scriptCalls }, mayReportNotRun);
  }

  get client(): string | undefined {
    return this.#client === undefined ? undefined : `${this.#from} ${this.#client}`;
  }

  get sender(): NodeId {
    return this.#from;
  }

  get forwardId(): string {
    return `${this.#from} ${this.#id}`;
  }

  /** This node has no memory for the read's reply. The sender sends the read again later. */
  postpone(bytes: number): void {
    this.#respond(this.#from, { id: this.#id, reply: undefined, declinedReplyBytes: bytes }, false);
  }

  retried(): void {
    this.#isLate = true;
  }

  /** A response without a reply tells the sender that the command has not run. */
  returnToSender(): void {
    this.#respond(this.#from, { id: this.#id, reply: undefined }, false);
  }
}

export const REFUSAL_NOT_LOGGED: ErrorReply = noEffectError(
  "CLUSTERDOWN",
  "The leader could not take the write: this attempt had no effect",
);

/**
 * The log operation that replaces a command of a session when the leader rejects that command. It carries the error and
 * the command's sequence number, so the shard sees no gap in the session.
 *
 * The shard runs each sequence number only once. So no other attempt of the command can take effect after the client
 * has seen the error. If an earlier attempt has already taken effect, the client gets that attempt's reply instead.
 */
export class Refusal implements Request {
  readonly spec: CommandSpec = REFUSE;
  readonly args: readonly Uint8Array[];
  readonly slot: Request["slot"];
  readonly redirect = false;
  readonly allowStale = false;
  readonly sessionHeader: SessionHeader;
  readonly #request: Request;

  constructor(request: Request, sessionHeader: SessionHeader, error: ErrorReply) {
    this.args = [utf8Bytes(error.kind), utf8Bytes(error.text)];
    this.slot = request.slot;
    this.sessionHeader = sessionHeader;
    this.#request = request;
  }

  complete(reply: Reply): void {
    this.#request.complete(reply);
  }

  /**
   * The refusal has not been logged, for example because this node has stopped leading. If the command comes from this
   * node's own client, there is no node to return it to. The client then gets an error that makes it retry.
   */
  returnToSender(): void {
    if (this.#request.returnToSender === undefined) this.#request.complete(REFUSAL_NOT_LOGGED);
    else this.#request.returnToSender();
  }
}

/** Receives the commands that other nodes, or this node itself, have forwarded. */
export class ForwardReceiver {
  readonly #clock: Pick<Env, "monotonicMs">;
  readonly #commandOf: (opcode: number) => CommandSpec | undefined;
  readonly #warnings: Pick<RateLimitedLog, "log">;
  readonly #respond: ReplyTarget;
  readonly #exceptions: ExceptionHandler;

  constructor(
    { env, exceptions }: Pick<RoutingDependencies, "env" | "exceptions">,
    commandOf: (opcode: number) => CommandSpec | undefined,
    warnings: Pick<RateLimitedLog, "log">,
    respond: ReplyTarget,
  ) {
    this.#clock = env;
    this.#commandOf = commandOf;
    this.#warnings = warnings;
    this.#respond = respond;
    this.#exceptions = exceptions;
  }

  /** Turns the command into a request whose reply goes to the sender. */
  receive(from: NodeId, forward: Forward): ForwardedRequest {
    let validated: CommandSpec | ErrorReply;
    try {
      validated = validateForward(forward, this.#commandOf);
    } catch (error) {
      validated = this.#exceptions.contain(error, "arguments", this.#commandOf(forward.opcode)?.name ?? "internal");
    }
    const request = new ForwardedRequest(validated, forward, from, this.#respond);
    if (request.refusal !== undefined) {
      const fields = { from, opcode: forward.opcode, error: request.refusal.text };
      const message = "a node forwarded a command that this one cannot run";
      this.#warnings.log(this.#clock.monotonicMs(), "warn", `forward ${from}`, message, fields);
    }
    return request;
  }
}
