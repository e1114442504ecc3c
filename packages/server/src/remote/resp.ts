import { type Answer as ClientAnswer, ClientError, ClusterConnections, RespConnection, RespError } from "@sherd/client";
import { SherdError, utf8Bytes } from "../core/base/index.ts";
import { hiddenDifferenceOf } from "../platform/invisible-characters.ts";
import type { RespAddress, TargetAddress } from "./address.ts";
import { diagnoseTlsMismatch } from "./tls-mismatch.ts";
import {
  DELETED,
  DELETED_NOTHING,
  type KeyValueTarget,
  MISSING,
  type ReplyHandler,
  STORED,
  sentence,
  type TargetReply,
} from "./types.ts";

const SET = utf8Bytes("SET");
const GET = utf8Bytes("GET");
const DEL = utf8Bytes("DEL");

export async function openRespTarget(address: TargetAddress): Promise<KeyValueTarget> {
  // Probe with a single connection, so that a wrong port fails at once. The cluster client would keep retrying.
  const probe = await openConnection(address);
  probe.destroy();
  return new RespTarget(address);
}

/** Rejects with the same errors as `openTarget`. */
export function openConnection(address: RespAddress): Promise<RespConnection> {
  return diagnoseTlsMismatch(address, () => openAndProbe(address));
}

async function openAndProbe({ host, port, tls, credentials, database }: RespAddress): Promise<RespConnection> {
  try {
    const connection = await RespConnection.open({ host, port, tls, database, ...credentials });
    // Any reply proves that the server speaks RESP. With credentials, the reply to AUTH has already proved it.
    if (credentials === undefined) await connection.call(["PING"]);
    return connection;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.code === "SHERD_CLIENT_PROTOCOL") {
      const advice = "Pass the node's RESP port (6379 by default), not its HTTP or gRPC port.";
      const detail = `${host}:${port}: the port replied, but it is not a RESP port.`;
      throw new SherdError("SHERD_UNREACHABLE", detail, { cause: error, advice });
    }
    if (error.code === "SHERD_CLIENT_LOST" && isPlainClose(error.cause)) {
      const advice =
        "Check that it is the node's RESP port (6379 by default), not its gRPC or peer port." +
        (tls === undefined ? "" : " A node also closes the connection if it does not accept the client's certificate.");
      const detail = `${host}:${port}: the port accepted the connection, but closed it without a RESP reply.`;
      throw new SherdError("SHERD_UNREACHABLE", detail, { cause: error, advice });
    }
    const { cause } = error;
    const reason = cause instanceof Error || cause instanceof RespError ? cause.message : error.code;
    const detail = `RESP at ${host}:${port}: ${sentence(reason)}`;
    const isLoading = cause instanceof RespError && cause.kind === "LOADING";
    if (error.code !== "SHERD_CLIENT_HANDSHAKE" || isLoading)
      throw new SherdError("SHERD_UNREACHABLE", detail, { cause: error });
    if (cause instanceof RespError && !isAboutCredentials(cause) && (database ?? 0) !== 0) {
      const refused = `RESP at ${host}:${port}: database ${database} cannot be selected: ${sentence(reason)}`;
      throw new SherdError("SHERD_CONFIG_INVALID", refused, { cause: error });
    }
    const oddity = hiddenDifferenceOf(credentials?.password ?? "");
    const hint = oddity === undefined ? "" : ` The password may contain an unintended character: ${oddity}.`;
    throw new SherdError("SHERD_NOT_ADMITTED", detail + hint, { cause: error });
  }
}

/** Whether the server has closed or reset the connection without giving a reason, such as a TLS alert. */
const isPlainClose = (cause: unknown): boolean =>
  !(cause instanceof Error) || ("code" in cause && (cause.code === "ECONNRESET" || cause.code === "EPIPE"));

/** Tells a rejected AUTH from a rejected SELECT, whose error is an ERR that mentions no credentials. */
const isAboutCredentials = ({ kind, message }: RespError): boolean => kind !== "ERR" || /auth|password/i.test(message);

/** Works with both RESP ports. It sends all commands to one node until the first MOVED, and then routes by slot. */
class RespTarget implements KeyValueTarget {
  readonly #connections: ClusterConnections;

  constructor(address: TargetAddress) {
    this.#connections = new ClusterConnections({
      seeds: [address],
      connection: { tls: address.tls, ...address.credentials },
    });
  }

  get route(): string {
    return this.#connections.routing
      ? `routed by slot, because the port redirects (${this.#connections.redirected} redirections followed)`
      : "through this one node";
  }

  put(key: Uint8Array, value: Uint8Array, done: ReplyHandler): void {
    this.#connections.send(key, [SET, key, value], (reply) => {
      done(reply === "OK" ? STORED : failure(reply));
    });
  }

  get(key: Uint8Array, done: ReplyHandler): void {
    this.#connections.send(key, [GET, key], (reply) => {
      if (reply instanceof Uint8Array) done({ type: "value", bytes: reply });
      else done(reply === null ? MISSING : failure(reply));
    });
  }

  delete(key: Uint8Array, done: ReplyHandler): void {
    this.#connections.send(key, [DEL, key], (reply) => {
      if (reply === 1) done(DELETED);
      else done(reply === 0 ? DELETED_NOTHING : failure(reply));
    });
  }

  close(): void {
    this.#connections.destroy();
  }
}

function failure(reply: ClientAnswer): TargetReply {
  if (reply instanceof RespError) return { type: "failed", kind: reply.kind, text: reply.message };
  if (reply instanceof ClientError) return { type: "failed", kind: reply.code, text: reply.message };
  return { type: "failed", kind: "UNEXPECTED", text: `the reply has an unexpected type: ${typeof reply}` };
}
