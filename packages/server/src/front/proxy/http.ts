import { createHash, timingSafeEqual } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { askForPassword, refusesMethod, send } from "../http/send.ts";
import type { Front, ListenOptions } from "../listen.ts";
import type { ProxyScrape } from "../metrics/proxy.ts";

/** Who may read the metrics, and why the proxy is not ready. The reason names nodes. */
export type DetailsAccess = "anyone" | "nobody" | { readonly password: string };

export interface ProxyHttpOptions extends ListenOptions {
  readonly connectionsMax: number;
  readonly details: DetailsAccess;
  /** Returns why the proxy is not ready, or undefined if it is. */
  problem(): string | undefined;
  scrape(): ProxyScrape;
}

const TEXT = "text/plain";
const UNPROTECTED =
  "other hosts can reach this port, so this path needs protection: start the proxy with SHERD_HTTP_PASSWORD, --tls-ca or --insecure\n";

/** Serves `/healthz`, `/readyz` and `/metrics`. Rejects with the same errors as `listen`. */
export async function startProxyHttp(options: ProxyHttpOptions): Promise<Front> {
  const [{ openHttp }, { MetricsPage }, { proxyMetricDefinitions }] = await Promise.all([
    import("../http/open.ts"),
    import("../metrics/page.ts"),
    import("../metrics/proxy.ts"),
  ]);
  const metrics = new MetricsPage(proxyMetricDefinitions, options.scrape);
  const serveMetrics = (response: ServerResponse): void =>
    void metrics.text().then(
      (body) => response.writeHead(200, { "content-type": metrics.contentType, "cache-control": "no-store" }).end(body),
      // A failure of monitoring must not end the proxy.
      (error: unknown) => send(response, 500, TEXT, `the metrics could not be collected: ${String(error)}\n`),
    );
  return openHttp({ ...options, what: "HTTP" }, (request, response) => {
    request.resume();
    if (refusesMethod(request, response)) return;
    const [path] = (request.url ?? "").split("?", 1);
    const { details } = options;
    if (path === "/healthz") send(response, 200, TEXT, "ok\n");
    else if (path === "/readyz") serveReady(response, options.problem(), mayRead(details, request));
    else if (path !== "/metrics") send(response, 404, TEXT, "known paths: /healthz /readyz /metrics\n");
    else if (mayRead(details, request)) serveMetrics(response);
    else if (details === "nobody") send(response, 403, TEXT, UNPROTECTED);
    else askForPassword(response, "the proxy's HTTP password is required, with any user name\n");
  });
}

function serveReady(response: ServerResponse, problem: string | undefined, showsDetails: boolean): void {
  if (problem === undefined) send(response, 200, TEXT, "ready\n");
  else send(response, 503, TEXT, `not ready: ${showsDetails ? problem : "see the proxy's log"}\n`);
}

const digestOf = (bytes: string | Buffer): Buffer => createHash("sha256").update(bytes).digest();

function mayRead(details: DetailsAccess, { headers }: IncomingMessage): boolean {
  if (typeof details === "string") return details === "anyone";
  const given = Buffer.from(/^Basic +(\S+)$/i.exec(headers.authorization ?? "")?.[1] ?? "", "base64");
  const colon = given.indexOf(":");
  return colon >= 0 && timingSafeEqual(digestOf(given.subarray(colon + 1)), digestOf(details.password));
}
