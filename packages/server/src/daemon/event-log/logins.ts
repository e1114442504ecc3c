import { latin1Bytes, utf8 } from "../../core/base/index.ts";
import type { NewEvent } from "../../core/env/index.ts";
import type { Login } from "../../core/execution/acl/index.ts";
import type { EventLog } from "../../core/service/event-log/index.ts";

/** After a source's first login, its further ones are recorded as one event per period. */
export const LOGIN_PERIOD_MS = 3_600_000;
/** This many sources are told apart by the address that a proxy reports, and as many by the socket's address. */
export const LOGIN_SOURCES_MAX = 250;

interface Source {
  readonly event: NewEvent;
  dueAtMs: number;
  /** The logins that are not recorded yet, and the time of the first of them. */
  count: number;
  firstAtMs: number;
}

const hostOf = (address: string): string => address.slice(0, Math.max(0, address.lastIndexOf(":"))) || address;

/**
 * Summarizes successful logins by user, host and protocol. Any client can claim to be a proxy, so a reported address
 * goes only into the text, and has a limit of its own, which keeps it from displacing the addresses of sockets.
 */
export class LoginSummaries {
  readonly #log: Pick<EventLog, "record">;
  readonly #byReportedHost = new Map<string, Source>();
  readonly #byHost = new Map<string, Source>();
  /** The number of ACL users limits this one. */
  readonly #byUser = new Map<string, Source>();
  #nowMs: number;

  /** `nowMs` is monotonic, here and in `recordDue`. */
  constructor(log: Pick<EventLog, "record">, nowMs: number) {
    this.#log = log;
    this.#nowMs = nowMs;
  }

  add({ user, address, protocol, reportedAddress }: Login): void {
    const host = hostOf(address);
    const reported = reportedAddress === undefined ? host : hostOf(reportedAddress);
    const key = `${user} ${host} ${protocol}`;
    if (reported !== host) {
      const how = `${protocol}, through a proxy that reports the client ${reported}`;
      if (this.#count(this.#byReportedHost, `${key} ${reported}`, user, host, how)) return;
    }
    if (this.#count(this.#byHost, key, user, host, protocol)) return;
    this.#count(this.#byUser, user, user, undefined, "from one of too many addresses");
  }

  /** Records the summaries whose period has ended, and forgets the sources that were silent for it. */
  recordDue(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const sources of [this.#byReportedHost, this.#byHost, this.#byUser]) {
      for (const [key, source] of sources) {
        if (nowMs < source.dueAtMs) continue;
        if (source.count === 0) sources.delete(key);
        else this.#log.record(source.event, { count: source.count }, source);
        source.count = 0;
        source.dueAtMs = nowMs + LOGIN_PERIOD_MS;
      }
    }
  }

  /** Returns false if the source is new and there is no room for it. */
  #count(sources: Map<string, Source>, key: string, user: string, address: string | undefined, how: string): boolean {
    const source = sources.get(key);
    if (source !== undefined) {
      if (source.count === 0) source.firstAtMs = Date.now();
      source.count += 1;
      return true;
    }
    if (sources !== this.#byUser && sources.size >= LOGIN_SOURCES_MAX) return false;
    const text = `a client has logged in (${how})`;
    const event: NewEvent = { kind: "logins", text, user: utf8(latin1Bytes(user)), address };
    sources.set(key, { event, dueAtMs: this.#nowMs + LOGIN_PERIOD_MS, count: 0, firstAtMs: 0 });
    this.#log.record(event);
    return true;
  }
}
