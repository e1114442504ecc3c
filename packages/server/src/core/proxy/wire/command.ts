/** Derives from the command table how the proxy must send each command. */

import { encodeCommand } from "@sherd/client/protocol";
import { LEVEL_NEWEST } from "../../base/index.ts";
import {
  allCommands,
  arityFits,
  type CommandSpec,
  checkArguments,
  declaredKeysOf,
  deletesDocuments,
  dropsIndex,
  type ErrorReply,
  err,
  findCommand,
  findSubcommand,
  isWrite,
  mayBeLogged,
  mayBeLong,
  needsBounds,
  proxyCommands,
  searchCommands,
  word,
} from "../../execution/commands/index.ts";
import type { RequestParser, RespVersion } from "../../execution/resp/index.ts";
import { errorFrame, type Frame } from "./frames.ts";
import { type Endpoint, isSentinelQuery, sentinelReply } from "./sentinel.ts";

/**
 * - `read`: repeating it does no harm.
 * - `lookup`: a short read of keys, which may join a round and use a lane.
 * - `boundedRead`: any other read that may be logged. It joins a round only within limits, which the shard enforces.
 * - `echo`: PING, ECHO and TIME, which need no shard, and end no round.
 * - `wait`: a read that may last long, and is therefore interrupted when its client goes.
 * - `publish`: it is repeated like a read, but must not be repeated because of another command.
 * - `write`, `script`: they are numbered, and may share a round.
 * - `longWrite`: it is numbered, and is sent alone if it is slow, because it can pause only outside a transaction.
 * - `allShards`: it is sent alone, in a transaction, because a node numbers it only there.
 * - `createIndex`: it is sent like `allShards`, unless a read shows that the index exists.
 * - `unrepeatable`: it has an effect, but cannot be numbered.
 * - `blocking`: it alternates between attempts and waits.
 * - `setting`, `subscription`: they change the state of the connection.
 * - `last`: the proxy replies itself, and then closes the connection.
 * - `multi`, `sync`: the commands of these names.
 */
export type CommandKind =
  | "read"
  | "lookup"
  | "boundedRead"
  | "echo"
  | "wait"
  | "publish"
  | "write"
  | "script"
  | "longWrite"
  | "allShards"
  | "createIndex"
  | "unrepeatable"
  | "blocking"
  | "setting"
  | "subscription"
  | "last"
  | "multi"
  | "sync";

/** A reply that depends on the client's connection. */
type OwnReply = (self: Endpoint | undefined, resp: RespVersion) => Frame;

/** A client's command. Its bytes stay valid for as long as it may be repeated. */
export class Command {
  readonly kind: CommandKind;
  /** That of the subcommand, if there is one. It is undefined if the command is unknown or refused, and for a malformed read. */
  readonly spec: CommandSpec | undefined;
  /** The arguments after the command's name, including a subcommand's name. */
  readonly args: readonly Uint8Array[];
  /** What is sent to the node. */
  readonly bytes: Uint8Array;
  /** The proxy's own reply, which replaces the node's. */
  readonly reply: OwnReply | undefined;

  constructor(
    kind: CommandKind,
    spec: CommandSpec | undefined,
    args: readonly Uint8Array[],
    bytes: Uint8Array,
    reply?: OwnReply,
  ) {
    this.kind = kind;
    this.spec = spec;
    this.args = args;
    this.bytes = bytes;
    this.reply = reply;
  }

  /** Whether a second run could change data again. */
  get mayWrite(): boolean {
    const { kind, spec } = this;
    return kind === "unrepeatable" || this.isOnAllShards || (spec !== undefined && isWrite(spec));
  }

  /** In a round that is sent with BOUNDED, it has the limits of a logged read. */
  get isBounded(): boolean {
    return this.kind === "boundedRead" || this.kind === "longWrite" || (this.kind === "script" && !this.mayWrite);
  }

  get isOnAllShards(): boolean {
    return this.kind === "allShards" || this.kind === "createIndex";
  }

  /** The key by which a node chooses the shard, and thus the session. An invalid command counts too, as on a node. */
  get firstKey(): Uint8Array | undefined {
    const { spec, args } = this;
    if (spec === undefined || spec.opcode === 0) return undefined;
    return spec.keysIn !== undefined && isValid(spec, args) ? spec.keysIn(args)[0] : args[spec.keys.first - 1];
  }

  /** The key of a command that always has exactly one. Unlike `keys`, this allocates nothing. */
  get onlyKey(): Uint8Array | undefined {
    const { spec, args } = this;
    if (spec === undefined || spec.keysIn !== undefined || spec.keys.first !== spec.keys.last) return undefined;
    return args[spec.keys.first - 1];
  }

  /** It may change users or settings, pause clients, or start to watch their commands. */
  get isAdministrative(): boolean {
    return (this.kind === "unrepeatable" || this.kind === "setting") && this.spec?.flags.includes("admin") === true;
  }

  /** All keys that the command uses, or undefined if it may use others than it names. */
  get keys(): readonly Uint8Array[] | undefined {
    return this.hasUndeclaredKeys ? undefined : this.declaredKeys;
  }

  get hasUndeclaredKeys(): boolean {
    return this.spec?.hasUndeclaredKeys === true || this.spec?.derivedKeysIn !== undefined;
  }

  /** The keys that the command names, or undefined if it is too malformed to tell. */
  get declaredKeys(): readonly Uint8Array[] | undefined {
    const { spec, args } = this;
    if (spec === undefined || !arityFits(spec, args.length)) return undefined;
    return spec.keysIn === undefined || isValid(spec, args) ? declaredKeysOf(spec, args) : undefined;
  }

  /** Unlike `mayWrite`, this leaves out administrative and unknown commands. */
  get changesData(): boolean {
    return this.kind === "unrepeatable" ? this.spec?.flags.includes("write") === true : this.mayWrite;
  }

  /** It is sent only to the proxy's node, because it must not be hedged, or because it leaves state that cannot move. */
  get isPinned(): boolean {
    const { kind } = this;
    if (kind === "read" || kind === "setting") return PINNED.has(this.spec?.name);
    return kind === "unrepeatable" || kind === "publish" || kind === "subscription" || kind === "sync";
  }
}

const PINNED: ReadonlySet<string | undefined> = new Set(["watch", "monitor", "client|tracking"]);

const isValid = (spec: CommandSpec, args: readonly Uint8Array[]): boolean =>
  arityFits(spec, args.length) && checkArguments(spec, args, LEVEL_NEWEST) === undefined;

/** A node knows no such command. Sent in the place of a refused one, it aborts a transaction as that one would have. */
export const REFUSED_BYTES: Uint8Array = encodeCommand(["SHERD.REFUSED"]);

export const refusedCommand = (error: ErrorReply, kind: "read" | "last" = "read"): Command =>
  new Command(kind, undefined, [], REFUSED_BYTES, () => errorFrame(error));

const OWN_COMMAND = refusedCommand(
  err("this is a sherd proxy, which uses this command itself. Use a Redis client here, or connect to a node"),
);
const QUIT = new Command("last", undefined, [], REFUSED_BYTES, () => Uint8Array.of(0x2b, 0x4f, 0x4b, 0x0d, 0x0a));
const REPLY_ON = encodeCommand(["CLIENT", "REPLY", "ON"]);

const SETTINGS: ReadonlySet<string> = new Set(
  `auth hello reset select monitor readonly readwrite client|setname client|setinfo client|tracking sherd.option
  sherd.standby|writer`.split(/\s+/),
);
/** The administrative commands that only report. */
const REPORTS = /\|(get|getuser|list|len|users|dryrun|status|latest|history|histogram|doctor|graph|replicas|slaves)$/;

/** The kind of a command, before its arguments are considered. A local command is `unrepeatable` if it is in doubt. */
function kindOf(spec: CommandSpec): CommandKind {
  const { name, family, flags, opcode, channels } = spec;
  if (spec.blocks !== undefined) return "blocking";
  if (spec.hasUndeclaredKeys === true) return "script";
  if (opcode > 0) return isWrite(spec) ? "write" : "read";
  if (name === "ping" || name === "echo" || name === "time") return "echo";
  if (name === "multi" || name === "sync") return name;
  if (name === "wait" || name === "waitaof") return "wait";
  if (SETTINGS.has(name)) return "setting";
  if (family === "pubsub" && name.endsWith("subscribe")) return "subscription";
  if (channels !== undefined) return "publish";
  // The rows of a lost reply are gone from the cursor, so a repeated READ would skip them.
  if (spec === searchCommands.cursor) return "unrepeatable";
  if (spec === searchCommands.create) return "createIndex";
  if (name === "script|flush" || (flags.includes("write") && name !== "migrate")) return "allShards";
  return flags.includes("write") || (flags.includes("admin") && !REPORTS.test(name)) ? "unrepeatable" : "read";
}

const KINDS: ReadonlyMap<CommandSpec, CommandKind> = new Map(
  allCommands.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]).map((spec) => [spec, kindOf(spec)]),
);

/** Returns the command that the parser has just parsed. */
export function commandOf(parser: RequestParser): Command {
  const args = new Array<Uint8Array>(parser.argCount - 1);
  for (let at = 0; at < args.length; at += 1) args[at] = parser.arg(at + 1);
  const bytes = parser.received ?? encodeCommand([parser.arg(0), ...args]);
  const named = findCommand(parser.source, parser.argStart(0), parser.argEnd(0));
  if (named?.name === "quit") return QUIT;
  if (named?.family === "sessions" || named?.family === "proxy" || named === proxyCommands.await) return OWN_COMMAND;
  const spec = named?.subcommands === undefined || args[0] === undefined ? named : findSubcommand(named, args[0]);
  // The node may be of a later release, and know the command.
  if (spec === undefined) return new Command("unrepeatable", undefined, args, bytes);
  if (!arityFits(spec, args.length)) return malformed(spec, args, bytes);
  if (isSentinelQuery(spec)) {
    const reply: OwnReply = (self, resp) => sentinelReply(spec, args, self, resp);
    return new Command("read", undefined, [], REFUSED_BYTES, reply);
  }
  // The proxy needs every reply, so it suppresses them itself. The node still checks the permission.
  if (spec.name === "client|reply" && /^(off|skip)$/.test(word(args[1] as Uint8Array)))
    return new Command("read", spec, args, REPLY_ON);
  return new Command(kindWith(spec, args), spec, args, bytes);
}

/** A later release may accept more arguments, so a write is still numbered. A malformed EXEC still ends a transaction. */
function malformed(spec: CommandSpec, args: readonly Uint8Array[], bytes: Uint8Array): Command {
  if (spec.flags.includes("write"))
    return new Command(spec.opcode > 0 ? "longWrite" : "unrepeatable", spec, args, bytes);
  return new Command("read", spec.name === "exec" ? spec : undefined, args, bytes);
}

function kindWith(spec: CommandSpec, args: readonly Uint8Array[]): CommandKind {
  // Deleting an index's documents takes many writes, which one sequence number cannot cover.
  if (dropsIndex(spec) && deletesDocuments(spec, args) !== false) return "unrepeatable";
  let kind = KINDS.get(spec) as CommandKind;
  if (kind === "blocking" && !(isValid(spec, args) && spec.blocks?.(args) !== undefined))
    kind = isWrite(spec) ? "write" : "read";
  if (kind === "read" && mayBeLogged(spec, args)) return needsBounds(spec, args) ? "boundedRead" : "lookup";
  return kind === "write" && mayBeLong(spec, args) ? "longWrite" : kind;
}
