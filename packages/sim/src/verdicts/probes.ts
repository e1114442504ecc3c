import { COVERAGE_PROBES, type CoverageProbe } from "sherd/core/base";
import type { Outcome } from "../jobs.ts";
import { PROBE_PREFIX } from "../run.ts";

interface Exemption {
  readonly reason: string;
  /** The test that takes the branch instead, relative to `packages/server/src`. */
  readonly testedIn: string;
}

/** The coverage probes that no run is expected to reach. */
const EXEMPT_PROBES: Partial<Record<CoverageProbe, Exemption>> = {
  "snapshot: install without its transfer": {
    reason: "The Raft core would have to accept a snapshot after its transfer was abandoned, which takes 10 s.",
    testedIn: "core/replication/replica/snapshot-transfers.test.ts",
  },
  "coordinator: request waited too long": {
    reason: "A request would have to wait for 60 s, and the faults end after 45 s.",
    testedIn: "core/replication/coordinator/overload.slow.test.ts",
  },
  "client session: reply not kept": {
    reason: "The sessions of a shard would have to hold 64 MiB of unacknowledged replies.",
    testedIn: "core/execution/state-machine/sessions/client-sessions.test.ts",
  },
  "tracking: too many changes": {
    reason: "One iteration would have to change 8 MiB of key names.",
    testedIn: "core/node/key-changes/change-sender.test.ts",
  },
  "index: search refused under overload": {
    reason: "A search would have to wait for its turn for most of its 30 s.",
    testedIn: "../../sim/src/search/load.long.test.ts",
  },
  "index: search waits for memory": {
    reason: "The searches of a node would have to hold 1 GiB.",
    testedIn: "../../sim/src/search/load.long.test.ts",
  },
  "store: duplicate chunk": {
    reason: "A chunk is resent only if it was being written when the transfer was interrupted.",
    testedIn: "core/storage/store/snapshot.slow.test.ts",
  },
};

/** The probes that the simulations of a soak's round must reach between them. */
export const EXPECTED_PROBES: readonly CoverageProbe[] = COVERAGE_PROBES.filter((name) => !(name in EXEMPT_PROBES));

/** Returns the probes among the coverage counters of a run. */
export function probesOf(coverage: Outcome["coverage"]): CoverageProbe[] {
  const counts = new Map(coverage);
  return COVERAGE_PROBES.filter((name) => counts.has(PROBE_PREFIX + name));
}
