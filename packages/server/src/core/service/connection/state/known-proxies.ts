import { latin1 } from "../../../base/index.ts";
import { type ProxyReport, reportText } from "../../../execution/commands/index.ts";

/** A proxy probes four times a second. After this long without a probe, it no longer counts as connected. */
export const PROXY_SILENCE_MS_MAX = 5_000;
/** A proxy stays in the list for this long after its last probe. */
export const PROXY_LISTED_MS: number = 10 * 60_000;
/** A node lists this many proxies, and remembers as many that have left. It is the default of `maxclients`. */
export const PROXIES_MAX = 10_000;
/** This leaves room for the fields of later releases. */
const REPORT_BYTES_MAX = 4_096;

/** A proxy as one node knows it. The names of these fields are public. */
export interface KnownProxy extends ProxyReport {
  /** The IP address from which the proxy has connected. */
  readonly address: string;
  readonly isConnected: boolean;
  readonly heardAgoMs: number;
}

export interface ProxyList {
  readonly list: readonly KnownProxy[];
  /** The number of proxies beyond the limit. */
  readonly omitted: number;
}

interface Prober {
  readonly isAuthenticated: boolean;
  readonly socket: { readonly remoteAddress: string };
}

/** The last probe of a connection. */
interface Heard {
  readonly address: string;
  readonly report: ProxyReport;
  readonly atMs: number;
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

function parseReport(bytes: Uint8Array): ProxyReport | undefined {
  if (bytes.length > REPORT_BYTES_MAX) return undefined;
  let fields: Partial<Record<keyof ProxyReport, unknown>> | null;
  try {
    fields = JSON.parse(latin1(bytes)) as typeof fields;
  } catch {
    return undefined;
  }
  const { id, host, listen, version, uptimeMs, clients, timedOut, timedOutAgoMs, caSha256 } = fields ?? {};
  if (typeof id !== "string" || typeof host !== "string" || typeof listen !== "string" || typeof version !== "string")
    return undefined;
  if (!isCount(uptimeMs) || !isCount(clients) || !isCount(timedOut)) return undefined;
  if (timedOutAgoMs !== undefined && !isCount(timedOutAgoMs)) return undefined;
  return {
    id: reportText(id),
    host: reportText(host),
    listen: reportText(listen),
    version: reportText(version),
    uptimeMs,
    clients,
    timedOut,
    timedOutAgoMs,
    ...(typeof caSha256 === "string" && { caSha256: reportText(caSha256) }),
    ...(fields?.missesOtherSite === true && { missesOtherSite: true }),
  };
}

/** Connected proxies come first, and among them those whose clients have timed out. */
const urgencyOf = ({ isConnected, timedOut }: KnownProxy): number => 2 * Number(isConnected) + Number(timedOut > 0);

/** The proxies that have probed this node with SHERD.VIEW. Nothing of this is stored or replicated. */
export class KnownProxies {
  readonly #clock: { readonly nowMs: number };
  /** A connection has one entry, so `maxclients` bounds these. */
  readonly #open: Map<Prober, Heard> = new Map();
  /** By id, in the order in which their connections have closed. */
  readonly #closed: Map<string, Heard> = new Map();

  constructor(clock: { readonly nowMs: number }) {
    this.#clock = clock;
  }

  /**
   * A client without credentials must not write to the status. A malformed report counts as none, because an error would
   * make the proxy leave the node.
   */
  onProbe(client: Prober, bytes: Uint8Array): void {
    const report = client.isAuthenticated ? parseReport(bytes) : undefined;
    if (report === undefined) return;
    const address = this.#open.get(client)?.address ?? client.socket.remoteAddress.replace(/^\[|\]?:\d+$/g, "");
    this.#open.set(client, { address, report, atMs: this.#clock.nowMs });
  }

  onClose(client: Prober): void {
    const heard = this.#open.get(client);
    this.#open.delete(client);
    if (heard === undefined) return;
    const { id } = heard.report;
    if (heard.atMs < (this.#closed.get(id)?.atMs ?? heard.atMs)) return;
    this.#closed.delete(id);
    this.#closed.set(id, heard);
    if (this.#closed.size > PROXIES_MAX) this.#closed.delete(this.#closed.keys().next().value as string);
  }

  list(): ProxyList {
    const { nowMs } = this.#clock;
    const byId = new Map<string, KnownProxy>();
    const add = (heard: Heard, isOpen: boolean): void => {
      const { id } = heard.report;
      const heardAgoMs = Math.round(nowMs - heard.atMs);
      if (heardAgoMs >= PROXY_LISTED_MS) return;
      const other = byId.get(id);
      const isConnected = other?.isConnected === true || (isOpen && heardAgoMs < PROXY_SILENCE_MS_MAX);
      if (other !== undefined && other.heardAgoMs <= heardAgoMs) byId.set(id, { ...other, isConnected });
      else byId.set(id, { ...heard.report, address: heard.address, isConnected, heardAgoMs });
    };
    for (const heard of this.#open.values()) add(heard, true);
    for (const heard of this.#closed.values()) add(heard, false);
    const all = [...byId.values()].sort((left, right) => urgencyOf(right) - urgencyOf(left));
    return { list: all.slice(0, PROXIES_MAX), omitted: Math.max(0, all.length - PROXIES_MAX) };
  }
}
