import type { IncomingMessage, ServerResponse } from "node:http";
import { SherdError } from "../../core/base/index.ts";
import { type Front, type ListenOptions, openHttp } from "../../front/index.ts";
import { describeIssues } from "../../planning/cluster-file.ts";
import { freePortOn, localAddressesOf } from "../local-addresses.ts";
import type { HostAgent } from "./host-agent.ts";
import {
  type AgentCall,
  type AgentCalls,
  CONNECTIONS_MAX,
  type NodeRef,
  REQUEST_BYTES_MAX,
  requestSchemas,
} from "./protocol.ts";
import { type AgentGuard, CHALLENGE_PATH, challengeRequestSchema, type Exchange, PROOF_HEADER } from "./secret.ts";

type Handlers = {
  readonly [Call in AgentCall]: (args: AgentCalls[Call]["request"]) => Promise<AgentCalls[Call]["reply"]>;
};

type Send = (status: number, body: object) => void;

/** An invalid request, which gets a 4xx status. */
class BadRequest extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export interface AgentServiceOptions extends ListenOptions {
  /** Logs each request that changes something, with the client's address. */
  readonly print: (line: string) => void;
  /** Called once the reply to `shutdown` has been sent, or its client has disconnected. */
  readonly onShutdown: () => void;
  /** It is needed unless `tls` authenticates the clients. */
  readonly guard?: AgentGuard | undefined;
}

/** The read-only requests. */
const READ_ONLY_CALLS: ReadonlySet<AgentCall> = new Set<AgentCall>(["list", "logs"]);

/** Listens on all local addresses of the host. Rejects with the same errors as `listen`. */
export async function openAgentService(machine: HostAgent, options: AgentServiceOptions): Promise<Front> {
  const handlers: Handlers = {
    list: () => machine.list(),
    add: (args) => machine.add(args),
    join: (args) => machine.join(args),
    readdress: (args) => machine.readdress(args),
    remove: (args) => machine.remove(args),
    start: (args) => machine.start(args),
    stop: (args) => machine.stop(args),
    kill: (args) => machine.kill(args),
    logs: (args) => machine.logs(args),
    shutdown: async ({ nodes }) => ({ stopped: nodes ? await machine.stopAll() : 0 }),
  };
  const hosts = await localAddressesOf(options.host, (warning) => options.print(`warning: ${warning}`));
  let port = options.port === 0 && hosts.length > 1 ? await freePortOn(hosts) : options.port;
  const fronts: Front[] = [];
  const close = async (): Promise<void> => void (await Promise.all(fronts.map((front) => front.close())));
  try {
    for (const host of hosts) {
      const front = await openHttp(
        { ...options, host, port, what: "machine", connectionsMax: CONNECTIONS_MAX },
        (request, response) => void respond(handlers, request, response, options),
      );
      fronts.push(front);
      port = front.port;
    }
  } catch (error) {
    await close();
    throw error;
  }
  return { host: options.host, port, close };
}

async function respond(
  handlers: Handlers,
  request: IncomingMessage,
  response: ServerResponse,
  { guard, print, onShutdown }: AgentServiceOptions,
): Promise<void> {
  let exchange: Exchange | undefined;
  const send: Send = (status, body) => {
    const text = `${JSON.stringify(body)}\n`;
    const proof = exchange && { [PROOF_HEADER]: exchange.sign("reply", String(status), text) };
    const type = "application/json; charset=utf-8";
    response.writeHead(status, { "content-type": type, "cache-control": "no-store", ...proof }).end(text);
  };
  try {
    checkOrigin(request);
    const [path, text] = [request.url ?? "", await bodyOf(request)];
    if (guard !== undefined && path === CHALLENGE_PATH) return send(200, challenge(guard, text));
    exchange = guard?.verify(request.headers, path, text);
    if (exchange === undefined && guard?.needsProof === true)
      return send(401, { code: "SHERD_MACHINE_SECRET", detail: "the request is not signed with the agent's secret." });
    const { call, body } = await handle(handlers, request, text, print);
    const over = call === "shutdown" ? onShutdown : () => {};
    if (response.destroyed) return over();
    response.once("close", over);
    send(200, body);
  } catch (error) {
    sendError(response, send, error);
  }
}

function challenge(guard: AgentGuard, text: string): object {
  const args = challengeRequestSchema.safeParse(parse(text));
  if (!args.success) throw new BadRequest(400, describeIssues(args.error));
  try {
    return guard.challenge(args.data.nonce);
  } catch (cause) {
    throw new SherdError("SHERD_MACHINE_SECRET", `its secret cannot be written: ${(cause as Error).message}`, {
      cause,
    });
  }
}

async function handle(
  handlers: Handlers,
  request: IncomingMessage,
  text: string,
  print: AgentServiceOptions["print"],
): Promise<{ call: AgentCall; body: object }> {
  const call = (request.url ?? "").slice(1) as AgentCall;
  if (!Object.hasOwn(requestSchemas, call))
    throw new BadRequest(404, `known paths: /${Object.keys(requestSchemas).join(" /")}`);
  const args = requestSchemas[call].safeParse(parse(text));
  if (!args.success) throw new BadRequest(400, describeIssues(args.error));
  if (!READ_ONLY_CALLS.has(call)) {
    const { location = "", name } = args.data as Partial<NodeRef>;
    const what = name === undefined ? location : `${location}/${name}`;
    print(`${request.socket.remoteAddress} requests: ${call} ${what}`.trimEnd());
  }
  // The type of `requestSchemas` guarantees that the schema matches the call, but the compiler cannot infer that here.
  const run = handlers[call] as (args: unknown) => Promise<object>;
  return { call, body: await run(args.data) };
}

/**
 * Prevents cross-site requests, because a web page in a browser on this host can also reach loopback. Browsers send an
 * Origin header with every POST, even after DNS rebinding.
 */
function checkOrigin({ method, headers }: IncomingMessage): void {
  if (method !== "POST") throw new BadRequest(405, "only POST requests with a JSON body are accepted");
  if (headers.origin !== undefined) throw new BadRequest(403, "requests from web browsers are not accepted");
}

async function bodyOf(request: IncomingMessage): Promise<string> {
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of request) {
    parts.push(part as Buffer);
    length += (part as Buffer).length;
    if (length > REQUEST_BYTES_MAX) throw new BadRequest(413, `a request may have at most ${REQUEST_BYTES_MAX} bytes`);
  }
  return Buffer.concat(parts, length).toString("utf8");
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new BadRequest(400, `invalid JSON: ${(error as Error).message}`);
  }
}

function sendError(response: ServerResponse, send: Send, error: unknown): void {
  if (error instanceof BadRequest) {
    // Close the connection, because the rest of the request is not read.
    response.setHeader("connection", "close");
    return send(error.status, { detail: `${error.message}.` });
  }
  if (error instanceof SherdError) return send(409, { code: error.code, detail: error.detail });
  send(500, { detail: (error as Error).stack ?? String(error) });
}
