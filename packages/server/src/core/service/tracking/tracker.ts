import { type DatabaseSet, keyOfMapKey, latin1Bytes } from "../../base/index.ts";
import { databasesOf } from "../../execution/acl/index.ts";
import {
  array,
  bulk,
  type CommandSpec,
  integer,
  NIL,
  proxyCommands,
  type Reply,
} from "../../execution/commands/index.ts";
import type { WriterId } from "../../execution/state-machine/index.ts";
import { PushedMessage, pushOf, type Receiver, type Subscriber, type WaitingClient } from "../pubsub/index.ts";

const CHANNEL = latin1Bytes("__redis__:invalidate");

/** The connection of a client that tracks keys, or that receives the invalidations of one. */
export interface TrackingClient extends Receiver, WaitingClient {
  tracker: Tracker | undefined;
  /** Another client has named this one with REDIRECT. */
  isRedirectTarget: boolean;
  readonly subscriber: Subscriber | undefined;
  readonly closed: boolean;
  /** From CLIENT SETINFO. */
  readonly libraryName: string;
}

export interface TrackingOptions {
  readonly mode: "default" | "optin" | "optout" | "bcast";
  readonly isNoLoop: boolean;
  readonly redirect: TrackingClient | undefined;
}

/** A command in flight whose reply the client may cache. */
export interface TrackedRead {
  /** Set for a write with NOLOOP. The request must carry this id, so that the client is not told of its own changes. */
  readonly writer: WriterId | undefined;
  /** Call this once, directly after the reply has been written. */
  replied(reply: Reply): void;
}

/** What `Tracking` must know of a command. */
export interface ReadCommand {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  /** Set for SHERD.ONCE. A retry gets the session's stored reply, which may be older than the request. */
  readonly sessionHeader?: unknown;
}

/** The cost of giving an invalidation to a client, in addition to the bytes of its keys. */
const INVALIDATION_WORK_BYTES = 512;

/** An invalidation that is encoded once, however many clients get it. Without keys, it means the whole cache. */
export class Invalidation {
  /** The cost of sending it to one client. */
  readonly workBytes: number;
  readonly #names: Reply;
  #push: PushedMessage | undefined;
  #message: PushedMessage | undefined;

  constructor(keys?: readonly string[]) {
    this.#names = keys === undefined ? NIL : array(keys.map((key) => bulk(latin1Bytes(key))));
    this.workBytes = (keys ?? []).reduce((bytes, key) => bytes + key.length + 16, INVALIDATION_WORK_BYTES);
  }

  /** The form for RESP3. */
  get push(): PushedMessage {
    this.#push ??= new PushedMessage(pushOf("invalidate", this.#names));
    return this.#push;
  }

  /** The form for a subscribed RESP2 client. */
  get message(): PushedMessage {
    this.#message ??= new PushedMessage(pushOf("message", CHANNEL, this.#names));
    return this.#message;
  }
}

/** One connection's tracking, from CLIENT TRACKING ON until OFF. */
export class Tracker {
  readonly client: TrackingClient;
  options: TrackingOptions;
  /** The tracked keys, as `mapKeyOf` returns them. In BCAST mode there are none. */
  readonly keys: Set<string> = new Set();
  readonly prefixes: Set<string> = new Set();
  /** The number of its `TrackedRead`s that have no reply yet. */
  readsInFlight = 0;
  /** CLIENT CACHING has been sent for the next command. */
  hasCachingForNext = false;
  isRedirectBroken = false;
  /** With NOLOOP, the id that the client's writes carry. The client is not told of changes with this id. */
  writer: WriterId | undefined;
  #hasCaching = false;
  /** The databases that the client's users could access when it sent its tracked commands. */
  #readDatabases: DatabaseSet = 0;

  constructor(client: TrackingClient, options: TrackingOptions) {
    this.client = client;
    this.options = options;
  }

  /** Call this for each command outside a transaction, so that CLIENT CACHING before MULTI lasts until EXEC. */
  beginCommand(spec: CommandSpec | undefined): void {
    if (spec?.name === "client" || (spec?.family === "proxy" && spec !== proxyCommands.round)) return;
    this.#hasCaching = this.hasCachingForNext;
    this.hasCachingForNext = false;
  }

  /** Whether the client may cache the reply of its current command. */
  get tracksCommand(): boolean {
    const { mode } = this.options;
    return mode === "optin" ? this.#hasCaching : mode !== "optout" || !this.#hasCaching;
  }

  /** Call this when a tracked command is sent. */
  beginRead(): void {
    this.readsInFlight += 1;
    this.#readDatabases |= databasesOf(this.client.user);
  }

  /** The client is told only of changes in these databases, because the others' key names belong to other users. */
  get databases(): DatabaseSet {
    return this.options.mode === "bcast" ? databasesOf(this.client.user) : this.#readDatabases;
  }

  /** Call this when the user has gained or lost databases. With BCAST, the client's cache of those is not kept current. */
  onOtherDatabases(): void {
    if (this.options.mode === "bcast") this.invalidate();
  }

  ignores(writer: WriterId): boolean {
    return writer === this.writer;
  }

  /** Without `keys`, the client must drop its whole cache. */
  invalidate(keys?: readonly string[]): void {
    this.send(new Invalidation(keys));
  }

  send(invalidation: Invalidation): void {
    const { client } = this;
    const { redirect = client } = this.options;
    if (redirect.closed) {
      this.isRedirectBroken = true;
      return this.#send(client, new PushedMessage(pushOf("tracking-redir-broken", integer(redirect.publicId))));
    }
    if (redirect.resp === 3) return this.#send(redirect, invalidation.push);
    // A RESP2 client can tell a message from a reply only while it is subscribed.
    const { subscriber } = redirect;
    if (this.options.redirect === undefined || subscriber === undefined || subscriber.total === 0) return;
    redirect.push(invalidation.message, false);
  }

  /**
   * The keys to invalidate by name after an invalidation of the whole cache. Only Lettuce needs this: its
   * `ClientSideCaching` throws on an invalidation without keys, and keeps its values. Other clients do not get the
   * names, which can take megabytes.
   */
  keysToInvalidateByName(): string[] {
    return this.#isLettuce ? Array.from(this.keys, keyOfMapKey) : [];
  }

  /** Whether an invalidation without keys, sent on the client's own connection, makes it drop its cache. */
  get acceptsFullInvalidation(): boolean {
    return this.options.redirect === undefined && !this.#isLettuce && !this.needsKeyNames;
  }

  /**
   * After an invalidation without keys, node-redis stores the replies to its reads in flight without their keys, and no
   * later invalidation removes them. That is rare with FLUSHALL, but must not happen at every failover.
   * A client without a library name may be node-redis or Lettuce, if it uses their mode. The names suit every client.
   */
  get needsKeyNames(): boolean {
    const { mode } = this.options;
    const { libraryName } = this.client;
    return libraryName === "" ? mode === "default" : mode !== "bcast" && libraryName.startsWith("node-redis");
  }

  get #isLettuce(): boolean {
    return this.client.libraryName.startsWith("Lettuce");
  }

  #send(client: TrackingClient, message: PushedMessage): void {
    // The push follows the replies that have been written, and overtakes all others.
    if (client.resp === 3) client.push(message, true);
  }
}
