/**
 * Coverage marks: names for the rare branches of core. Each such branch calls `mark` when it is taken. The simulator
 * counts the calls, to show which branches no run has ever tested. In production there is no observer, so a mark costs
 * one comparison. Do not place marks on the hot path.
 *
 * Each name is declared here and used in exactly one place, which a test of the simulator checks.
 */
export const MARKS = [
  "failover: campaigns again",
  "failover: campaigns at once",
  "forward: outcome asked for again",
  "forward: session abandoned",
  "forward: unanswered writes sent again",
  "forward: write expired unsent",
  "gate: work waits for its turn",
  "gate: writes wait for a flush",
  "leadership: given to the preferred replica",
  "log: group rewritten with entries",
  "log: group rewritten without entries",
  "log: rewrite overtaken by a write",
  "log: conflicting suffix replaced",
  "log: conflicting suffix replayed",
  "log: retention limit exceeded",
  "log: group too large to rewrite",
  "log: read of entries that moved",
  "log: read waits for its write",
  "log: segment file recycled",
  "log: slow write",
  "log: torn final frame truncated",
  "log: unused segment file deleted",
  "log: write hangs",
  "machine: command refused by its limits",
  "machine: others have their turn within a transaction",
  "machine: what a transaction has seen has left memory",
  "persist: held behind a snapshot",
  "recovery: commit beyond the log's end",
  "recovery: log discarded for the store",
  "replica: applying waits for a flush",
  "replica: command waits for its rows",
  "replica: command waits for all keys",
  "replica: command waits for its rows again",
  "replica: keys that have ended are removed",
  "replica: members that have ended are removed",
  "replica: lost batch taken back",
  "replica: others have their turn within an entry",
  "replica: pages of no value are cleared",
  "replica: outcome lost with a snapshot",
  "replica: proposal refused for want of room",
  "replica: read fetches its rows",
  "replica: read in parts begins again",
  "replica: read round dropped",
  "replica: read waits for log time",
  "replica: walk over keys begins its slot again",
  "replica: write unanswered for too long",
  "router: no leader for too long",
  "router: waits for unsettled writes",
  "router: write stays in the session",
  "client session: idle one dropped",
  "client session: no room",
  "client session: reply given again",
  "client session: reply not kept",
  "client session: unknown",
  "session: acknowledged command again",
  "session: gap",
  "session: idle one dropped",
  "session: reply given again",
  "session: unknown",
  "snapshot: asked while busy",
  "snapshot: goes on where it broke off",
  "snapshot: install without its transfer",
  "snapshot: not needed after all",
  "snapshot: part missing",
  "snapshot: peer is silent",
  "store: key index scan finished",
  "store: duplicate chunk",
  "store: corrupt rows discarded",
  "store: corrupt keyspace rewritten from memory",
  "store: fetches wait for memory",
  "store: engine read reaches its byte limit",
  "store: partial snapshot discarded",
  "store: partial snapshot resumed",
  "store: memtable full",
  "store: key page read queued",
  "store: row changed while it was fetched",
  "store: database cleared",
  "store: keyspace replaced by a snapshot",
  "store: stage dropped",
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
