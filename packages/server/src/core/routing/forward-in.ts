import {
  COMMAND_BYTES_MAX,
  type Complaints,
  type GroupId,
  hashSlotOf,
  META_GROUP,
  type NodeId,
  type Slot,
  saysAnySlots,
  utf8Bytes,
} from "../base/index.ts";
import { decodeAnnouncement, decodeMembersChange, decodeUsersChange } from "../cluster/index.ts";
import {
  admit,
  type CommandSpec,
  type ErrorReply,
  err,
  keysOf,
  type Reply,
  type ShardOf,
  scriptCallsOf,
} from "../command/index.ts";
import type { Env } from "../env/index.ts";
import {
  ANNOUNCE,
  type CommandOrigin,
  keyReadFits,
  keyReadOf,
  MAP_VERSION,
  MEMBERS,
  Opcode,
  operationTraits,
  REFUSE,
  USERS,
} from "../machine/index.ts";
import type { Answer, Forward } from "../messages/index.ts";
import type { Request } from "../replica/index.ts";

const WRONG_SLOT: ErrorReply = err(
  "the shard's leader finds the keys in another slot or shard; the nodes' versions do not fit",
);
const NO_USERS: ErrorReply = err("the change of users cannot be read; the nodes' versions do not fit");
const NO_MEMBERS: ErrorReply = err("the change of members cannot be read; the nodes' versions do not fit");
const NO_NODE: ErrorReply = err("the announcement names no node; the nodes' versions do not fit");

/**
 * What a forwarded command runs as, or why it is not run. Checked again here although the sender did: an entry that
 * cannot be applied would stop every replica of the shard.
 */
export function admitForward(
  forward: Forward,
  commandOf: (opcode: number) => CommandSpec | undefined,
  shardOf: ShardOf,
): CommandSpec | ErrorReply {
  const { group, opcode, args } = forward;
  if (group === META_GROUP) {
    const [argument, ...rest] = args;
    const known = argument !== undefined && rest.length === 0;
    if (opcode === ANNOUNCE.opcode) return known && decodeAnnouncement(argument) !== undefined ? ANNOUNCE : NO_NODE;
    if (opcode === USERS.opcode) return known && decodeUsersChange(argument) !== undefined ? USERS : NO_USERS;
    if (opcode === MEMBERS.opcode) return known && decodeMembersChange(argument) !== undefined ? MEMBERS : NO_MEMBERS;
    if (opcode === MAP_VERSION.opcode && args.length === 0) return MAP_VERSION;
    return unknown(opcode);
  }
  if (opcode === Opcode.holding) return (args.length === 0 ? commandOf(opcode) : undefined) ?? unknown(opcode);
  const operation = operationTraits(opcode);
  if (operation !== undefined) return operation.forwarded(args) ?? unknown(opcode);
  const keyRead = keyReadOf(opcode);
  if (keyRead !== undefined) return keyReadFits(keyRead, args) ? keyRead : unknown(opcode);
  const spec = commandOf(opcode);
  if (spec?.run === undefined) return unknown(opcode);
  let bytes = 0;
  for (const arg of args) bytes += arg.length;
  if (bytes > COMMAND_BYTES_MAX) {
    return err(`the command is ${bytes} bytes long; at most ${COMMAND_BYTES_MAX} are allowed`);
  }
  const slot = admit(spec, args, shardOf);
  // What has no keys runs in any slot of the shard.
  if (typeof slot === "number") {
    return covers(forward.slot, slot, shardOf) || keysOf(spec, args).length === 0 ? spec : WRONG_SLOT;
  }
  return slot.type === "error" ? slot : WRONG_SLOT;
}

/** What is said to have keys anywhere in the shard may have them in one slot, and begin with another of them: EXEC with those watched. */
const covers = (said: Slot, found: Slot, shardOf: ShardOf): boolean =>
  saysAnySlots(said) ? shardOf(hashSlotOf(said)) === shardOf(hashSlotOf(found)) : hashSlotOf(said) === found;

const unknown = (opcode: number): ErrorReply =>
  err(`the shard's leader does not know command ${opcode}: it runs another version of sherd than this node`);

/** `repeatable`: see `AnswersOut.send`. */
export type AnswerTo = (to: NodeId, answer: Answer, repeatable: boolean) => void;

/** A command that another node forwarded here. Its answer goes back to that node; so does the command, if not led here. */
export class ForwardedRequest implements Request {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  readonly slot: Forward["slot"];
  readonly redirect = false;
  readonly stale = false;
  readonly origin?: CommandOrigin;
  readonly group: GroupId;
  /** Why the leader will not run it, if so. Only a leader says that: any other gives it back. */
  readonly refusal: ErrorReply | undefined;
  readonly #id: number;
  /** As the sender numbers them. */
  readonly #client: number | undefined;
  readonly #from: NodeId;
  readonly #answer: AnswerTo;
  readonly #traced: boolean;
  #late = false;

  constructor(admitted: CommandSpec | ErrorReply, forward: Forward, from: NodeId, answer: AnswerTo) {
    const refused = "kind" in admitted;
    this.spec = refused ? REFUSE : admitted;
    this.refusal = refused ? admitted : undefined;
    this.args = forward.args;
    this.slot = forward.slot;
    // The meta group has no sessions.
    if (forward.origin !== undefined && forward.group !== META_GROUP) this.origin = forward.origin;
    this.group = forward.group;
    this.#id = forward.id;
    this.#client = forward.client;
    this.#from = from;
    this.#traced = forward.traced === true;
    this.#answer = answer;
  }

  complete(reply: Reply): void {
    const answer = { id: this.#id, reply, late: this.#late };
    const scriptCalls = this.#traced ? scriptCallsOf(reply) : undefined;
    // What runs in a session does so once: told that there is no room, its sender would take it for not having run.
    this.#answer(
      this.#from,
      scriptCalls === undefined ? answer : { ...answer, scriptCalls },
      this.origin === undefined,
    );
  }

  get client(): string | undefined {
    return this.#client === undefined ? undefined : `${this.#from} ${this.#client}`;
  }

  postpone(bytes: number): void {
    this.#answer(this.#from, { id: this.#id, reply: undefined, tooLargeBytes: bytes }, false);
  }

  retried(): void {
    this.#late = true;
  }

  giveBack(): void {
    this.#answer(this.#from, { id: this.#id, reply: undefined }, false);
  }
}

/**
 * Takes the place of a command of a session that the leader will not run. The session's numbering has no gaps, so
 * the error takes the command's sequence through the log: from then on no attempt at the command can take effect, which
 * is what a definite error promises. Should an earlier attempt have taken effect, the reply is the one it got.
 */
export class Refusal implements Request {
  readonly spec: CommandSpec = REFUSE;
  readonly args: readonly Uint8Array[];
  readonly slot: Request["slot"];
  readonly redirect = false;
  readonly stale = false;
  readonly origin: CommandOrigin;
  readonly #request: Request;

  constructor(request: Request, origin: CommandOrigin, error: ErrorReply) {
    this.args = [utf8Bytes(error.kind), utf8Bytes(error.text)];
    this.slot = request.slot;
    this.origin = origin;
    this.#request = request;
  }

  complete(reply: Reply): void {
    this.#request.complete(reply);
  }

  giveBack(): void {
    this.#request.giveBack?.();
  }
}

/** Takes commands that other nodes forwarded here, and this node to itself. */
export class ForwardIn {
  readonly #clock: Pick<Env, "monotonicMs">;
  readonly #commandOf: (opcode: number) => CommandSpec | undefined;
  readonly #complaints: Pick<Complaints, "log">;
  readonly #answer: AnswerTo;
  readonly #shardOf: ShardOf;

  constructor(
    { env, map }: { readonly env: Pick<Env, "monotonicMs">; readonly map: { readonly shardOf: ShardOf } },
    commandOf: (opcode: number) => CommandSpec | undefined,
    complaints: Pick<Complaints, "log">,
    answer: AnswerTo,
  ) {
    this.#clock = env;
    this.#commandOf = commandOf;
    this.#complaints = complaints;
    this.#answer = answer;
    this.#shardOf = (slot) => map.shardOf(slot);
  }

  /** The command as a request, which answers to the node that sent it. */
  receive(from: NodeId, forward: Forward): ForwardedRequest {
    const admitted = admitForward(forward, this.#commandOf, this.#shardOf);
    const request = new ForwardedRequest(admitted, forward, from, this.#answer);
    if (request.refusal !== undefined) {
      const fields = { from, opcode: forward.opcode, error: request.refusal.text };
      const message = "a node forwarded a command that this one cannot run";
      this.#complaints.log(this.#clock.monotonicMs(), "warn", `forward ${from}`, message, fields);
    }
    return request;
  }
}
