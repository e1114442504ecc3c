import { hasDatabase } from "../../base/index.ts";
import { databasesOf, type User } from "../../execution/acl/index.ts";
import {
  arityFits,
  type CommandSpec,
  type ErrorReply,
  err,
  findSubcommand,
  wrongArity,
} from "../../execution/commands/index.ts";
import type { RespVersion } from "../../execution/resp/index.ts";
import type { EncodedMessages } from "./pushed-message.ts";

/** The kinds of subscription. Each kind has its own namespace. */
export type SubscriptionKind = "channel" | "pattern" | "shardChannel";

/** The connection of a subscriber. */
export interface Receiver {
  readonly publicId: number;
  readonly name: string;
  readonly resp: RespVersion;
  readonly user?: User | undefined;
  /** It is set if the client is behind a proxy. */
  readonly proxyToken?: string | undefined;
  readonly socket: { readonly remoteAddress: string };
  /** The bytes of output that the kernel has not accepted yet. */
  readonly unsentBytes: number;
  /** The part of `unsentBytes` that `SubscriberOutputLimits.retain` has counted. */
  readonly retainedBytes: number;
  /** Undefined until the receiver joins an audience. */
  inbox: Inbox | undefined;
  /** Sends messages by the end of the event-loop iteration. */
  push(messages: EncodedMessages, overtakesReplies: boolean): void;
  /** Like `push`, but the caller sees to it that `writeOutput` is called. */
  append(messages: EncodedMessages, overtakesReplies: boolean): void;
  writeOutput(): void;
  /** Takes the messages that the backlog of deliveries has for this receiver. */
  catchUp(): void;
  /** Closes the connection immediately, which ends its subscriptions. */
  kill(): void;
}

/** Whether the receiver may get a keyspace notification of this database. Other messages have no database. */
export const mayReceive = ({ user }: Receiver, database: number | undefined): boolean =>
  database === undefined || hasDatabase(databasesOf(user), database);

/** The receivers of the same messages: the subscribers of one channel or pattern, or the clients in MONITOR. */
export class Audience {
  readonly members: Set<Receiver> = new Set();
  /** The messages never wait for the replies of a receiver's commands in flight. */
  readonly overtakesReplies: boolean;

  constructor(overtakesReplies = false) {
    this.overtakesReplies = overtakesReplies;
  }
}

/** A receiver's position in the backlog of deliveries. */
export interface Inbox {
  readonly audiences: Set<Audience>;
  /** The number of the first batch that the receiver has not had. */
  next: number;
}

const ALLOWED: ReadonlySet<string> = new Set([
  "sherd.via",
  "psubscribe",
  "punsubscribe",
  "ssubscribe",
  "subscribe",
  "sunsubscribe",
  "unsubscribe",
  "ping",
  "quit",
  "reset",
]);

/** One connection's subscriptions. */
export class Subscriber {
  readonly receiver: Receiver;
  /** The subscribed names of each kind, as `mapKeyOf` returns them, in the order of subscription. */
  readonly names: Readonly<Record<SubscriptionKind, Set<string>>> = {
    channel: new Set(),
    pattern: new Set(),
    shardChannel: new Set(),
  };

  constructor(receiver: Receiver) {
    this.receiver = receiver;
  }

  get total(): number {
    return this.names.channel.size + this.names.pattern.size + this.names.shardChannel.size;
  }

  /** The count in a subscription reply. Channels and patterns are counted together, and shard channels separately. */
  count(kind: SubscriptionKind): number {
    const { channel, pattern, shardChannel } = this.names;
    return kind === "shardChannel" ? shardChannel.size : channel.size + pattern.size;
  }

  /**
   * A subscribed RESP2 client may send only the `ALLOWED` commands, because it cannot tell other replies from messages.
   */
  get restricted(): boolean {
    return this.receiver.resp === 2 && this.total > 0;
  }

  /** Returns an error if the client may not send this command while it is subscribed. */
  checkCommand(spec: CommandSpec | undefined, args: readonly Uint8Array[]): ErrorReply | undefined {
    if (!this.restricted || spec === undefined || ALLOWED.has(spec.name)) return undefined;
    const [first] = args;
    const named = spec.subcommands === undefined || first === undefined ? spec : findSubcommand(spec, first);
    // An unknown subcommand or a wrong number of arguments gets its usual error.
    if (named === undefined) return undefined;
    if (!arityFits(named, args.length)) return wrongArity(named.name);
    return err(
      `Can't execute '${named.name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`,
    );
  }
}
