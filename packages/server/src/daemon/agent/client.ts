import type { SecureContextOptions } from "node:tls";
import { type ErrorCode, errorCatalogue, SherdError } from "../../core/base/index.ts";
import { type HttpReply, sendHttpRequest } from "../http-request.ts";
import { STOP_MS_MAX } from "../limits.ts";
import { socketText } from "../ports.ts";
import { type AgentCall, type AgentCalls, REPLY_BYTES_MAX } from "./protocol.ts";
import {
  CHALLENGE_HEADER,
  CHALLENGE_PATH,
  challengeReplySchema,
  Exchange,
  givenAgentSecret,
  newNonce,
  PROOF_HEADER,
  readAgentSecret,
} from "./secret.ts";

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
  const post: Post = async (path, text, headers = {}) => {
    try {
      return await sendHttpRequest({
        ...machine,
        path,
        headers: { "content-type": "application/json", ...headers },
        post: text,
        tls,
        timeoutMs: call === "list" || path === CHALLENGE_PATH ? LIST_MS_MAX : REPLY_MS_MAX,
        replyBytesMax: REPLY_BYTES_MAX,
      });
    } catch (cause) {
      throw new SherdError("SHERD_MACHINE_UNREACHABLE", `${where}: ${(cause as Error).message}.`, { cause });
    }
  };
  const [path, text] = [`/${call}`, JSON.stringify(request)];
  const secret = tls === undefined ? givenAgentSecret() : undefined;
  // With a given secret, nothing is sent to an agent that has not proved it.
  let reply = secret === undefined ? await post(path, text) : undefined;
  if (reply === undefined || (reply.status === 401 && jsonOf(reply.text)?.code === "SHERD_MACHINE_SECRET"))
    reply = await postSigned(post, where, secret, path, text);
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

type Post = (path: string, text: string, headers?: Record<string, string>) => Promise<HttpReply>;

/** Without a `given` secret, it reads the agent's file. Throws SHERD_MACHINE_SECRET. */
async function postSigned(
  post: Post,
  where: string,
  given: string | undefined,
  path: string,
  text: string,
): Promise<HttpReply> {
  const failure = (what: string): SherdError => new SherdError("SHERD_MACHINE_SECRET", `${where}: ${what}.`);
  const nonce = newNonce();
  const answer = jsonOf((await post(CHALLENGE_PATH, JSON.stringify({ nonce }))).text);
  const offer = challengeReplySchema.safeParse(answer).data;
  if (offer === undefined) {
    const why =
      answer?.code === "SHERD_MACHINE_SECRET" ? String(answer.detail) : "it is no host agent, or an older one";
    throw failure(`the server has sent no challenge: ${why}`);
  }
  const secret = given ?? readAgentSecret(offer.file);
  if (secret === undefined) throw failure("the agent requires its secret, which this account cannot read here");
  const exchange = new Exchange(secret, nonce, offer.challenge);
  if (!exchange.verify(offer.proof, "agent")) throw failure("the agent has another secret than this command");
  const proof = exchange.sign("request", path, text);
  const reply = await post(path, text, { [CHALLENGE_HEADER]: offer.challenge, [PROOF_HEADER]: proof });
  if (exchange.verify(reply.headers[PROOF_HEADER], "reply", String(reply.status), reply.text)) return reply;
  throw failure(`the reply (HTTP ${reply.status}) is not signed, so it is unknown whether the request was carried out`);
}

function jsonOf(text: string): { readonly code?: unknown; readonly detail?: unknown } | undefined {
  try {
    return JSON.parse(text) as object;
  } catch {
    // The response comes from some other HTTP server.
    return undefined;
  }
}

const isCode = (code: unknown): code is ErrorCode => typeof code === "string" && Object.hasOwn(errorCatalogue, code);
