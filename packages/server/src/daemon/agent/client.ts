import type { SecureContextOptions } from "node:tls";
import { type ErrorCode, errorCatalogue, SherdError } from "../../core/base/index.ts";
import { type HttpReply, sendHttpRequest } from "../http-request.ts";
import { STOP_MS_MAX } from "../limits.ts";
import { socketText } from "../ports.ts";
import { type AgentCall, type AgentCalls, REPLY_BYTES_MAX } from "./protocol.ts";

/** The address of a host agent. */
export interface AgentAddress {
  readonly host: string;
  readonly port: number;
}

export const formatAgentAddress = ({ host, port }: AgentAddress): string => socketText(host, port);

/** Exceeds the time that a node may take to stop, plus the kill that follows. */
const REPLY_MS_MAX: number = STOP_MS_MAX + 15_000;
/** `list` has a shorter timeout, so that an unreachable host is reported quickly. */
const LIST_MS_MAX = 5_000;

/** Sends a request to a host agent. Throws the agent's error, or SHERD_MACHINE_UNREACHABLE. */
export async function requestAgent<Call extends AgentCall>(
  machine: AgentAddress,
  call: Call,
  request: AgentCalls[Call]["request"],
  tls?: SecureContextOptions,
): Promise<AgentCalls[Call]["reply"]> {
  const where = formatAgentAddress(machine);
  let reply: HttpReply;
  try {
    reply = await sendHttpRequest({
      ...machine,
      path: `/${call}`,
      headers: { "content-type": "application/json" },
      post: JSON.stringify(request),
      tls,
      timeoutMs: call === "list" ? LIST_MS_MAX : REPLY_MS_MAX,
      replyBytesMax: REPLY_BYTES_MAX,
    });
  } catch (cause) {
    throw new SherdError("SHERD_MACHINE_UNREACHABLE", `${where}: ${(cause as Error).message}.`, { cause });
  }
  const body = jsonOf(reply.text);
  // The reply is not validated: a server that accepted the request is an agent, and an older one only omits fields.
  if (reply.status === 200 && body !== undefined) return body as AgentCalls[Call]["reply"];
  const { code, detail } = body ?? {};
  if (typeof detail !== "string") {
    const what = `the server is not a host agent (HTTP ${reply.status})`;
    throw new SherdError("SHERD_MACHINE_UNREACHABLE", `${where}: ${what}.`);
  }
  throw new SherdError(isCode(code) ? code : "SHERD_MACHINE_REFUSED", `${where}: ${detail}`);
}

function jsonOf(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return JSON.parse(text) as Readonly<Record<string, unknown>>;
  } catch {
    // The response comes from some other HTTP server.
    return undefined;
  }
}

const isCode = (code: unknown): code is ErrorCode => typeof code === "string" && Object.hasOwn(errorCatalogue, code);
