import {
  type Address,
  addressName,
  ClientError,
  type IdentityCheck,
  RespConnection,
  RespError,
  type RespValue,
} from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import type { RespAddress } from "../../remote/address.ts";
import { sentence } from "../../remote/types.ts";

const CONNECT_TIMEOUT_MS = 2_000;
/** After its connection has failed, a node is asked last for this long. */
const AVOIDED_MS = 10_000;

type Check = (node: Address) => IdentityCheck | undefined;

/** A pool of connections for SHERD.ARCHIVE. Each has one command in flight, so that a slow group delays no other. */
export class NodeConnections {
  readonly #seed: RespAddress;
  readonly #check: Check;
  readonly #all: Set<RespConnection> = new Set();
  /** The unused connections, with the addresses of their nodes. */
  readonly #idle: Map<RespConnection, string> = new Map();
  readonly #avoidedUntilMs: Map<string, number> = new Map();
  #isClosed = false;

  constructor(seed: RespAddress, check: Check) {
    this.#seed = seed;
    this.#check = check;
  }

  /** Removes duplicates, and moves the nodes that have failed recently to the end. */
  inOrder(nodes: readonly Address[]): Address[] {
    const avoided = this.#avoidedUntilMs;
    for (const [name, untilMs] of avoided) if (untilMs <= performance.now()) avoided.delete(name);
    return [...new Map(nodes.map((node) => [addressName(node), node]))]
      .sort(([one], [other]) => Number(avoided.has(one)) - Number(avoided.has(other)))
      .map(([, node]) => node);
  }

  /** Sends a subcommand. A failed connection is reported like the reply TRYAGAIN, and a failed login by its reply. */
  async call(node: Address, args: readonly (string | number)[]): Promise<RespValue> {
    const name = addressName(node);
    try {
      this.#mustBeOpen();
      const connection = this.#takeIdle(name) ?? this.#connect(node);
      const reply = await connection.call(["SHERD.ARCHIVE", ...args.map(String)]);
      if (this.#all.has(connection)) this.#idle.set(connection, name);
      if (reply instanceof RespError && reply.kind === "CLUSTERDOWN") this.#avoid(name);
      return reply;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.#mustBeOpen();
      this.#avoid(name);
      const { cause, code } = error;
      if (cause instanceof RespError) return cause;
      return new RespError(`TRYAGAIN ${sentence(cause instanceof Error ? cause.message : code)}`);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#all) connection.destroy();
  }

  #avoid(name: string): void {
    this.#avoidedUntilMs.set(name, performance.now() + AVOIDED_MS);
  }

  #mustBeOpen(): void {
    if (this.#isClosed) throw new SherdError("SHERD_INTERRUPTED", "The archiver was stopped.");
  }

  #takeIdle(name: string): RespConnection | undefined {
    for (const [connection, node] of this.#idle) if (node === name && this.#idle.delete(connection)) return connection;
    return undefined;
  }

  #connect(node: Address): RespConnection {
    const { tls, credentials } = this.#seed;
    const connection: RespConnection = new RespConnection({
      host: node.host,
      port: node.port,
      tls,
      ...credentials,
      checkIdentity: this.#check(node),
      connectTimeoutMs: CONNECT_TIMEOUT_MS,
      onClosed: () => {
        this.#all.delete(connection);
        this.#idle.delete(connection);
      },
    });
    this.#all.add(connection);
    return connection;
  }
}
