import { EMPTY_BYTES, type GroupId, latin1 } from "../../../base/index.ts";
import {
  type ErrorReply,
  isConflict,
  LANE_REFUSALS,
  LANE_REPLY_BYTES_MAX,
  needsCoordinator,
  type Reply,
  replyBytes,
} from "../../../execution/commands/index.ts";
import type { CommandClient } from "../../statistics/index.ts";
import type { ClientSocket } from "./client-socket.ts";

const ADDRESS = /^([\d.]{7,15}|\[[\w:.%]{2,64}\]):(\d{1,5})$/;
const LOOPBACK = /^(127\.|\[::1\])/;
/** An address and a name. Both are printable, so that neither can break a line of MONITOR. */
const TAG = /^([!-~]*) ([!-~]*)/;
const TAG_BYTES_MAX = 2_048;
/** This much of a tag tells clients apart. */
const KEY_BYTES_MAX = 256;

/** Returns the address that is shown for a proxy's client, or undefined if the text is no address. */
export function proxiedAddressOf(text: string, { remoteAddress }: ClientSocket): string | undefined {
  const [, host, port] = ADDRESS.exec(text) ?? [];
  // A loopback address would not say on which host the client runs. It is the proxy's host.
  return host && `${LOOPBACK.test(host) ? remoteAddress.replace(/:\d+$/, "") : host}:${port}`;
}

/** The argument of SHERD.FOR. Few commands reach MONITOR or SLOWLOG, so it is parsed only for those. */
class Tag implements CommandClient {
  readonly #bytes: Uint8Array;
  readonly #socket: ClientSocket;

  constructor(bytes: Uint8Array, socket: ClientSocket) {
    this.#bytes = bytes;
    this.#socket = socket;
  }

  /** False until the proxy has named a client. */
  get isKnown(): boolean {
    return this.#bytes.length > 0;
  }

  /** It is the same on all lanes of a proxy. */
  get key(): string {
    const { remoteAddress } = this.#socket;
    return remoteAddress.slice(0, remoteAddress.lastIndexOf(":") + 1) + latin1(this.#bytes.subarray(0, KEY_BYTES_MAX));
  }

  get address(): string {
    return proxiedAddressOf(this.#field(1), this.#socket) ?? this.#socket.remoteAddress;
  }

  get name(): string {
    return this.#field(2);
  }

  #field(at: number): string {
    return TAG.exec(latin1(this.#bytes))?.[at] ?? "";
  }
}

/**
 * The state of a connection that many clients of a proxy share for one shard (docs/inside/proxy.md). One request that
 * waits would hold up all those clients, so a lane refuses what would need another node, or has met a lock. The proxy
 * then sends the request over its client's own connection.
 */
export class Lane {
  readonly shard: GroupId;
  /** The proxy's client whose commands are arriving. */
  origin: Tag;
  readonly #socket: ClientSocket;

  constructor(shard: GroupId, socket: ClientSocket) {
    this.shard = shard;
    this.#socket = socket;
    this.origin = new Tag(EMPTY_BYTES, socket);
  }

  setOrigin(tag: Uint8Array): void {
    this.origin = new Tag(tag.length > TAG_BYTES_MAX ? tag.slice(0, TAG_BYTES_MAX) : tag, this.#socket);
  }

  /** Returns the refusal that replaces a shard's reply, if there is one. */
  refusalOf(reply: Reply, isWrite: boolean): ErrorReply | undefined {
    if (needsCoordinator(reply)) return isConflict(reply) ? LANE_REFUSALS.locked : LANE_REFUSALS.otherShards;
    return !isWrite && replyBytes(reply) > LANE_REPLY_BYTES_MAX ? LANE_REFUSALS.largeReply : undefined;
  }
}
