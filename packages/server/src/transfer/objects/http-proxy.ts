import { setMaxListeners } from "node:events";
import { type AgentOptions, type ClientRequest, Agent as HttpAgent, type RequestOptions } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import { BlockList, isIP } from "node:net";
import { HttpProxyAgent } from "http-proxy-agent";
import { HttpsProxyAgent } from "https-proxy-agent";

type Scheme = "http" | "https";

/** These are the defaults of the AWS SDK, which it does not apply to agents that it is given. */
const POOL: AgentOptions = { keepAlive: true, maxSockets: 50 };

/** Node gives each request to this method of its agent, which its types leave out. */
interface RequestQueue {
  addRequest(request: ClientRequest, options: RequestOptions & { readonly secureEndpoint: boolean }): void;
}

const variable = (env: NodeJS.ProcessEnv, name: string): string =>
  (env[name.toLowerCase()] || env[name.toUpperCase()] || "").trim();

/** Stands for a proxy of another kind, such as SOCKS. It fails only the requests that would have used that proxy. */
function refusingAgent(scheme: Scheme): HttpAgent {
  // The value is left out, because it can contain a password.
  const message = `${scheme.toUpperCase()}_PROXY or ${scheme}_proxy is not the URL of an HTTP proxy. Set it to http://HOST:PORT, or add the store's host to NO_PROXY.`;
  const createConnection = (_options: unknown, done: (error: Error) => void): void => done(new Error(message));
  return Object.assign(new HttpAgent(), { createConnection });
}

type ProxyAgent = HttpAgent & { readonly proxy?: URL };

function agentOf(env: NodeJS.ProcessEnv, scheme: Scheme, create: (proxy: URL) => ProxyAgent): ProxyAgent | undefined {
  const text = variable(env, `${scheme}_proxy`);
  if (text === "") return undefined;
  const whole = text.includes("://") ? text : `http://${text}`;
  return /^https?:/i.test(whole) && URL.canParse(whole) ? create(new URL(whole)) : refusingAgent(scheme);
}

function isInSubnet(host: string, address: string, bits: number): boolean {
  const version = isIP(address);
  if (version === 0 || isIP(host) !== version || bits > (version === 4 ? 32 : 128)) return false;
  const family = version === 4 ? "ipv4" : "ipv6";
  const subnet = new BlockList();
  subnet.addSubnet(address, bits, family);
  return subnet.check(host, family);
}

/** An entry of NO_PROXY is `*`, a subnet, or a host with an optional port. A name includes its subdomains. */
export function isExempt(noProxy: string, host: string, port: number): boolean {
  const name = host.toLowerCase();
  return noProxy
    .toLowerCase()
    .split(/[\s,]+/)
    .some((entry) => {
      const [, address, bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
      if (address !== undefined) return isInSubnet(name, address, Number(bits));
      if (entry === "*" || entry === name) return true;
      const [, domain, only] = /^\*?\.?\[?(.+?)\]?(?::(\d+))?$/.exec(entry) ?? [];
      if (domain === undefined || (only !== undefined && Number(only) !== port)) return false;
      return name === domain || (isIP(name) === 0 && name.endsWith(`.${domain}`));
    });
}

/**
 * Sends requests through the proxies in HTTPS_PROXY and HTTP_PROXY, as the AWS command line does. The AWS SDK reads
 * neither variable.
 */
export class HttpProxies {
  /** The options of the SDK's request handler. Without a proxy for a scheme, the SDK uses its own agent. */
  readonly agents: { readonly httpAgent?: HttpAgent; readonly httpsAgent?: HttpsAgent };
  /** The host and port of the proxy that the latest request has used, for messages. */
  latest: string | undefined;
  readonly #noProxy: string;
  readonly #proxied: HttpAgent[] = [];
  readonly #closing = new AbortController();

  /** A proxy that does not answer a CONNECT within `timeoutMs` is disconnected. */
  constructor(env: NodeJS.ProcessEnv, timeoutMs: number) {
    const tunnel = { ...POOL, timeout: timeoutMs, signal: this.#closing.signal };
    const http = agentOf(env, "http", (proxy) => new HttpProxyAgent(proxy, POOL));
    const https = agentOf(env, "https", (proxy) => new HttpsProxyAgent(proxy, tunnel));
    setMaxListeners(0, this.#closing.signal);
    this.#noProxy = variable(env, "no_proxy");
    this.agents = {
      ...(http && { httpAgent: this.#route(new HttpAgent(POOL), http) }),
      ...(https && { httpsAgent: this.#route(new HttpsAgent(POOL), https) }),
    };
  }

  close(): void {
    for (const agent of this.#proxied) agent.destroy();
    this.#closing.abort();
  }

  /** Each request is routed by itself, because credentials and redirects lead to other hosts than the endpoint. */
  #route<Direct extends HttpAgent>(direct: Direct, proxied: ProxyAgent): Direct {
    this.#proxied.push(proxied);
    const [near, far] = [direct as unknown as RequestQueue, proxied as unknown as RequestQueue];
    const addDirectly = near.addRequest.bind(near);
    near.addRequest = (request, options) => {
      const isDirect = isExempt(this.#noProxy, options.host ?? "", Number(options.port));
      this.latest = isDirect ? undefined : proxied.proxy?.host;
      if (isDirect) addDirectly(request, options);
      else far.addRequest(request, { ...options, secureEndpoint: direct instanceof HttpsAgent });
    };
    return direct;
  }
}
