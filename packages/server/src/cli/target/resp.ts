import { type Answer as ClientAnswer, ClientError, ClusterConnections, RespConnection, RespError } from "@sherd/client";
import { SherdError, utf8Bytes } from "../../core/base/index.ts";
import { oddityOf } from "../../platform/unseen.ts";
import type { RespAddress, TargetAddress } from "../options.ts";
import { tellingTlsMismatch } from "../tls-mismatch.ts";
import {
  type Answer,
  type AnswerHandler,
  DELETED,
  DELETED_NOTHING,
  type KeyValueTarget,
  MISSING,
  STORED,
  sentence,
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
  return tellingTlsMismatch(address, () => openAnswered(address));
}

async function openAnswered({ host, port, tls, credentials, database }: RespAddress): Promise<RespConnection> {
  try {
    const connection = await RespConnection.open({ host, port, tls, database, ...credentials });
    // Any reply proves that the server speaks RESP. With credentials, the reply to AUTH has already proved it.
    if (credentials === undefined) await connection.call(["PING"]);
    return connection;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    const { cause } = error;
    const reason = cause instanceof Error || cause instanceof RespError ? cause.message : error.code;
    const detail = `RESP at ${host}:${port}: ${sentence(reason)}`;
    if (error.code !== "SHERD_CLIENT_HANDSHAKE") throw new SherdError("SHERD_UNREACHABLE", detail, { cause: error });
    const oddity = oddityOf(credentials?.password ?? "");
    const hint = oddity === undefined ? "" : ` The password may contain an unintended character: ${oddity}.`;
    throw new SherdError("SHERD_NOT_ADMITTED", detail + hint, { cause: error });
  }
}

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

  put(key: Uint8Array, value: Uint8Array, done: AnswerHandler): void {
    this.#connections.send(key, [SET, key, value], (answer) => {
      done(answer === "OK" ? STORED : failure(answer));
    });
  }

  get(key: Uint8Array, done: AnswerHandler): void {
    this.#connections.send(key, [GET, key], (answer) => {
      if (answer instanceof Uint8Array) done({ type: "value", bytes: answer });
      else done(answer === null ? MISSING : failure(answer));
    });
  }

  delete(key: Uint8Array, done: AnswerHandler): void {
    this.#connections.send(key, [DEL, key], (answer) => {
      if (answer === 1) done(DELETED);
      else done(answer === 0 ? DELETED_NOTHING : failure(answer));
    });
  }

  close(): void {
    this.#connections.destroy();
  }
}

function failure(answer: ClientAnswer): Answer {
  if (answer instanceof RespError) return { type: "failed", kind: answer.kind, text: answer.message };
  if (answer instanceof ClientError) return { type: "failed", kind: answer.code, text: answer.message };
  return { type: "failed", kind: "UNEXPECTED", text: `the reply has an unexpected type: ${typeof answer}` };
}
