import { latin1, latin1Bytes, USER_NAME_BYTES_MAX, utf8 } from "../../base/index.ts";
import type { AccessLog } from "./access-log.ts";

/** This many failed logins within one period cause an event. A period has at most one. */
export const FAILED_LOGINS_PER_EVENT = 10;
export const FAILED_LOGINS_PERIOD_MS = 60_000;
/** No user can have this name, because it contains a space. */
const UNKNOWN_USER = "(unknown user)";

export interface FailedLogin {
  /** The offered name. Undefined if the credentials are malformed. */
  readonly name: Uint8Array | undefined;
  /** The sender's `host:port`. */
  readonly address: string;
  readonly protocol: string;
  /** These two are fields of the entry in ACL LOG. */
  readonly object: string;
  readonly client: string;
  readonly wallMs: number;
}

interface Recorder {
  /** The monotonic time. */
  readonly nowMs: number;
  recordEvent(event: { readonly kind: "login-failures"; readonly text: string }): void;
  warnRateLimited(key: string, message: string, fields: Readonly<Record<string, unknown>>): void;
}

/**
 * Reports the failed logins of all ports to ACL LOG, the diagnostic log and the event log. A name is shown only if such
 * a user exists, because any other name may be a password in the wrong place.
 */
export class FailedLogins {
  readonly #log: AccessLog;
  readonly #isUser: (name: string) => boolean;
  #periodEndMs = Number.NEGATIVE_INFINITY;
  #inPeriod = 0;

  constructor(log: AccessLog, isUser: (name: string) => boolean) {
    this.#log = log;
    this.#isUser = isUser;
  }

  report(node: Recorder, { name, address, protocol, object, client, wallMs }: FailedLogin): void {
    const offered = name === undefined || name.length > USER_NAME_BYTES_MAX ? "" : latin1(name);
    const userName = this.#isUser(offered) ? offered : UNKNOWN_USER;
    this.#log.add({ reason: "auth", context: "toplevel", object, userName, client }, wallMs);
    const [user, host] = [utf8(latin1Bytes(userName)), address.replace(/:\d+$/, "")];
    node.warnRateLimited(`auth ${host}`, "a client offered a wrong password", { address: host, user, protocol });
    if (node.nowMs >= this.#periodEndMs) {
      this.#periodEndMs = node.nowMs + FAILED_LOGINS_PERIOD_MS;
      this.#inPeriod = 0;
    }
    this.#inPeriod += 1;
    if (this.#inPeriod !== FAILED_LOGINS_PER_EVENT) return;
    node.recordEvent({
      kind: "login-failures",
      text:
        `${FAILED_LOGINS_PER_EVENT} logins have failed within a minute, and ${this.#log.counts.auth} since the node started. ` +
        `The last was for ${user}, from ${host} (${protocol})`,
    });
  }
}
