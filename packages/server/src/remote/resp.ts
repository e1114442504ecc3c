import {
  ClientError,
  ClusterConnections,
  type CommandResult,
  RespConnection,
  type RespConnectionOptions,
  RespError,
  UnconfirmedServer,
} from "@sherd/client";
import { type ErrorCode, SherdError, utf8Bytes } from "../core/base/index.ts";
import { addressText, type RespAddress, type TargetAddress } from "./address.ts";
import { diagnosed } from "./diagnosis.ts";
import {
  DELETED,
  DELETED_NOTHING,
  errorReplyText,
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

export const connectionOptions = ({
  tls,
  database,
  credentials,
  checkIdentity,
}: RespAddress): Omit<RespConnectionOptions, "host" | "port"> => ({ tls, database, checkIdentity, ...credentials });

export async function openRespTarget(address: TargetAddress, warn?: (text: string) => void): Promise<KeyValueTarget> {
  // Probe with a single connection, so that a wrong port fails at once. The cluster client would keep retrying.
  const probe = await openConnection(address);
  probe.destroy();
  return new RespTarget(address, warn);
}

/** Rejects with the same errors as `openTarget`. */
export function openConnection(address: RespAddress): Promise<RespConnection> {
  return withNewConnection(address, {}, (connection) => Promise.resolve(connection));
}

/** A node that has just started makes clients wait for up to 3 s, until it has loaded the ACL users. */
const SILENCE_MS_MAX = 5_000;

/** Runs `ask` on a connection of its own, which gives up on a silent node early. Rejects as `openConnection` does. */
export function askOnce<T>(address: RespAddress, ask: (connection: RespConnection) => Promise<T>): Promise<T> {
  const timeouts = { connectTimeoutMs: SILENCE_MS_MAX, replyTimeoutMs: SILENCE_MS_MAX };
  return withNewConnection(address, timeouts, (connection) => ask(connection).finally(() => connection.destroy()));
}

function withNewConnection<T>(
  address: RespAddress,
  timeouts: Pick<RespConnectionOptions, "connectTimeoutMs" | "replyTimeoutMs">,
  use: (connection: RespConnection) => Promise<T>,
): Promise<T> {
  const { host, port, credentials } = address;
  const open = async (): Promise<T> => {
    try {
      const connection = await RespConnection.open({ host, port, ...connectionOptions(address), ...timeouts });
      // Any reply proves that the server speaks RESP. With credentials, the reply to AUTH has already proved it.
      // NOAUTH is left to the caller, because the commands have different error codes and exit codes for it.
      const full = credentials === undefined ? maxClientsError(address, await connection.call(["PING"])) : undefined;
      if (full !== undefined) {
        connection.destroy();
        throw full;
      }
      return await use(connection);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      throw maxClientsError(address, error.cause) ?? identityError(address, error) ?? connectionError(address, error);
    }
  };
  return diagnosed(address, open, "RESP");
}

/** A server at its limit sends this error in place of the first reply, and closes the connection. */
export const isMaxClientsReply = (reply: unknown): reply is RespError =>
  reply instanceof RespError && reply.message.startsWith("ERR max number of clients");

function maxClientsError(address: RespAddress, reply: unknown): SherdError | undefined {
  if (!isMaxClientsReply(reply)) return undefined;
  return new SherdError("SHERD_UNREACHABLE", `RESP at ${addressText(address)}: ${sentence(reply.message)}`, {
    cause: reply,
    advice: "Name another node, close some clients, or raise maxclients and the server's limit of open files.",
  });
}

/** Returns the error to report if a connection has failed its identity check. */
export function identityError(address: RespAddress, error: ClientError): SherdError | undefined {
  if (!(error.cause instanceof UnconfirmedServer)) return undefined;
  return new SherdError("SHERD_UNREACHABLE", `${addressText(address)}: ${sentence(error.cause.message)}`, {
    cause: error,
    advice:
      "Run the command on a host that reaches the nodes at their own addresses (docs/run/cli.md#naming-a-cluster).",
  });
}

function connectionError({ host, port, database, credentials }: RespAddress, error: ClientError): SherdError {
  const { cause } = error;
  const message = cause instanceof Error || cause instanceof RespError ? cause.message : error.code;
  // A server that does not know AUTH repeats its arguments, which include the password.
  const reason = sentence(credentials === undefined ? message : message.replace(/, with args beginning with.*/s, ""));
  const withCode = (code: ErrorCode, what = reason): SherdError =>
    new SherdError(code, `RESP at ${host}:${port}: ${what}`, { cause: error });
  const isLoading = cause instanceof RespError && cause.kind === "LOADING";
  if (error.code !== "SHERD_CLIENT_HANDSHAKE" || isLoading) return withCode("SHERD_UNREACHABLE");
  if (cause instanceof RespError && !isAboutCredentials(cause) && (database ?? 0) !== 0) {
    return withCode("SHERD_CONFIG_INVALID", `database ${database} cannot be selected: ${reason}`);
  }
  return withCode("SHERD_NOT_ADMITTED");
}

/** Tells a rejected AUTH from a rejected SELECT, whose error is an ERR that mentions no credentials. */
const isAboutCredentials = ({ kind, message }: RespError): boolean => kind !== "ERR" || /auth|password/i.test(message);

/** Works with both RESP ports. It sends all commands to one node until the first MOVED, and then routes by slot. */
class RespTarget implements KeyValueTarget {
  readonly #connections: ClusterConnections;

  constructor(address: TargetAddress, warn?: (text: string) => void) {
    let hasWarned = false;
    this.#connections = new ClusterConnections({
      seeds: [address],
      connection: connectionOptions(address),
      // Retrying is right after a leader has failed, which cannot be told from a tunnel.
      onRetry: (error) => {
        if (hasWarned || this.#connections.redirected === 0) return;
        if (!(error instanceof ClientError) || error.code !== "SHERD_CLIENT_CONNECT") return;
        hasWarned = true;
        const reason = error.cause instanceof Error ? error.cause.message : "it does not reply";
        warn?.(
          `${addressText(address)} redirects to a node that cannot be used: ${sentence(reason)} Retrying. Through a tunnel, name the RESP port instead of the cluster port.`,
        );
      },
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

function failure(reply: CommandResult): TargetReply {
  if (reply instanceof RespError) return { type: "failed", kind: reply.kind, text: errorReplyText(reply) };
  if (reply instanceof ClientError) return { type: "failed", kind: reply.code, text: reply.message };
  return { type: "failed", kind: "UNEXPECTED", text: `the reply has an unexpected type: ${typeof reply}` };
}
