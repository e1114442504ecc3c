/**
 * Coverage marks: names for the rare branches of core. Each such branch calls `mark` when it is taken. The simulator
 * counts the calls, to show which branches no run has ever tested. In production there is no observer, so a mark costs
 * one comparison. Do not place marks on the hot path.
 *
 * Each name is declared here and used in exactly one place, which a test of the simulator checks.
 */
export const MARKS = [
  "admission: work waits for a time slice",
  "admission: writes wait for a flush",
  "btree: element gets several overflow pages",
  "client session: expired",
  "client session: limit reached",
  "client session: reply not kept",
  "client session: stored reply returned",
  "client session: unknown",
  "failover: campaigns again",
  "failover: campaigns at once",
  "forward: outcome asked for again",
  "forward: session abandoned",
  "forward: unanswered writes sent again",
  "forward: write expired unsent",
  "leadership: given to the preferred replica",
  "log: conflicting suffix replaced",
  "log: conflicting suffix replayed",
  "log: group rewritten with entries",
  "log: group rewritten without entries",
  "log: group too large to rewrite",
  "log: read of entries that moved",
  "log: read waits for its write",
  "log: retention limit exceeded",
  "log: rewrite overtaken by a write",
  "log: segment file recycled",
  "log: slow write",
  "log: torn final frame truncated",
  "log: unused segment file deleted",
  "log: write hangs",
  "messages: part lost",
  "persist: waits for a snapshot",
  "recovery: commit beyond the log's end",
  "recovery: log discarded for the store",
  "replica: applying waits for a flush",
  "replica: applying yields within an entry",
  "replica: command waits for all keys",
  "replica: command waits for its rows again",
  "replica: command waits for its rows",
  "replica: expired fields deleted",
  "replica: expired keys deleted",
  "replica: key scan restarts its slot",
  "replica: lost batch requeued",
  "replica: outcome lost with a snapshot",
  "replica: part proposed again",
  "replica: proposal refused at capacity",
  "replica: read fetches its rows",
  "replica: read round dropped",
  "replica: read waits for log time",
  "replica: sliced read restarts",
  "replica: unlinked pages collected",
  "replica: write timed out",
  "router: no leader for too long",
  "router: waits for writes in doubt",
  "router: write stays in the session",
  "session: acknowledged command again",
  "session: expired",
  "session: gap",
  "session: stored reply returned",
  "session: unknown",
  "snapshot: install without its transfer",
  "snapshot: no longer needed",
  "snapshot: part missing",
  "snapshot: peer is silent",
  "snapshot: requested while busy",
  "snapshot: transfer resumed",
  "staging: abandoned parts dropped",
  "staging: command assembled",
  "staging: parts loaded",
  "state machine: command exceeds its limits",
  "state machine: rows of a transaction were evicted",
  "state machine: transaction yields",
  "store: corrupt keyspace rewritten from memory",
  "store: corrupt rows discarded",
  "store: database cleared",
  "store: duplicate chunk",
  "store: engine read reaches its byte limit",
  "store: fetches wait for memory",
  "store: key index scan finished",
  "store: key page read queued",
  "store: keyspace replaced by a snapshot",
  "store: memtable full",
  "store: partial snapshot discarded",
  "store: partial snapshot resumed",
  "store: row changed while it was fetched",
  "store: stage dropped",
  "strings: converted to pages",
  "strings: written as pages",
  "upgrade: a level is raised",
] as const;
export type Mark = (typeof MARKS)[number];

let observer: ((name: Mark) => void) | undefined;

export function mark(name: Mark): void {
  if (observer !== undefined) observer(name);
}

/** Sets the observer, or removes it if `next` is undefined. One is enough: the simulator runs one cluster at a time. */
export function observeMarks(next: ((name: Mark) => void) | undefined): void {
  observer = next;
}
