/** Maximum number of entries that ACL LOG keeps. */
const ACL_LOG_ENTRIES_MAX = 128;

/** An entry of ACL LOG: one kind of denial and how often it occurred within a short time. */
export interface AccessLogEntry {
  readonly id: number;
  readonly reason: "auth" | "command" | "key" | "channel" | "database";
  readonly context: "toplevel" | "multi";
  /** The denied command, key, channel or database, or AUTH. */
  readonly object: string;
  readonly userName: string;
  readonly createdMs: number;
  /** The time of the latest occurrence. `count` and `client` are updated with it. */
  updatedMs: number;
  count: number;
  client: string;
}

/** Identical denials within this time share one entry. */
const SAME_MS = 60_000;

/** The data behind ACL LOG: this node's latest denials, and total counts by reason. */
export class AccessLog {
  readonly counts: Record<AccessLogEntry["reason"], number> = { auth: 0, command: 0, key: 0, channel: 0, database: 0 };
  #entries: AccessLogEntry[] = [];
  #lastId = -1;

  /** Newest first. */
  get entries(): readonly AccessLogEntry[] {
    return this.#entries;
  }

  add(refused: Pick<AccessLogEntry, "reason" | "context" | "object" | "userName" | "client">, nowMs: number): void {
    this.counts[refused.reason] += 1;
    const at = this.#entries.findIndex(
      (entry) =>
        entry.reason === refused.reason &&
        entry.context === refused.context &&
        entry.object === refused.object &&
        entry.userName === refused.userName &&
        nowMs - entry.createdMs < SAME_MS,
    );
    const known = at < 0 ? undefined : this.#entries.splice(at, 1)[0];
    if (known !== undefined) {
      known.count += 1;
      known.updatedMs = nowMs;
      known.client = refused.client;
      this.#entries.unshift(known);
      return;
    }
    this.#lastId += 1;
    this.#entries.unshift({ ...refused, id: this.#lastId, createdMs: nowMs, updatedMs: nowMs, count: 1 });
    if (this.#entries.length > ACL_LOG_ENTRIES_MAX) this.#entries.pop();
  }

  reset(): void {
    this.#entries = [];
  }
}
