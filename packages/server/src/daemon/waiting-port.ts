import { type Front, openHttp } from "../front/index.ts";
import { WAITS_FOR_PERMIT_HEADER } from "../front/waiting-header.ts";
import type { NodeConfig } from "./node-config.ts";
import type { NodeTls } from "./tls.ts";

/** Only probes and `sherd status` connect, and each gets its reply at once. */
const CONNECTIONS_MAX = 64;

/**
 * Tells clients of the HTTP port why a node without data does not serve. The node has no users to check yet, so the
 * reply is the same for everyone, and names no path or address.
 */
export class WaitingPort {
  readonly #config: NodeConfig;
  readonly #tls: NodeTls;
  readonly #fronts: Front[] = [];

  constructor(config: NodeConfig, tls: NodeTls) {
    this.#config = config;
    this.#tls = tls;
  }

  /** It may be called repeatedly. Rejects if the port is in use. */
  async open(): Promise<void> {
    if (this.#fronts.length > 0) return;
    const { listenHost, furtherListenHosts = [], addresses, logger } = this.#config;
    const onError = ({ message: error }: Error): void =>
      logger.warn({ component: "front", error }, "a connection could not be accepted");
    const options = { port: addresses.httpPort, tls: this.#tls.clients, onError, connectionsMax: CONNECTIONS_MAX };
    for (const host of [listenHost, ...furtherListenHosts])
      this.#fronts.push(
        await openHttp({ ...options, host, what: "HTTP" }, (request, response) => {
          request.resume();
          response
            .writeHead(503, { "content-type": "text/plain", connection: "close", [WAITS_FOR_PERMIT_HEADER]: "yes" })
            .end("not ready: the node has no data, and waits for its cluster or for a permit to form one\n");
        }),
      );
  }

  async close(): Promise<void> {
    await Promise.all(this.#fronts.splice(0).map((front) => front.close()));
  }
}
