import { coverageProbe } from "../../../base/index.ts";
import type { Keyspace } from "../../../storage/store/index.ts";
import { abortCommand, OK } from "../../commands/index.ts";
import { InternalRequest, type JobReplica, type JobServices, type LeaderJob, type ShardFeature } from "../feature.ts";
import { COLLECT_PAGES } from "../internal-commands.ts";
import { NO_LIMITS } from "../limits/command-limits.ts";
import type { PageGarbage } from "../pages/page-garbage.ts";
import type { CommandState } from "../running/command-state.ts";

/** No step is proposed while the store still has to read the sizes of this many deleted pages. */
const PENDING_ROWS_MAX = 1_024;
/** A queue that outgrows one step per tick gets a further step for each such number of items, up to STEPS_MAX. */
const BACKLOG_ITEMS = 8_192;
const STEPS_MAX = 4;

/**
 * Drives the garbage collection of pages (see `PageGarbage`). The leader proposes each step as a log operation, so
 * every replica deletes the same pages.
 */
export const pageGcFeature = ({
  context,
  participant,
  keyspace,
  size,
}: CommandState): ShardFeature<"collectPages"> => ({
  operations: {
    collectPages() {
      // Slots are locked for their handover to another shard. The handover has read the queue, and needs the queue and
      // its pages to stay unchanged.
      if (participant.lockingBatch?.range !== undefined) return OK;
      context.begin(NO_LIMITS);
      if (!context.pages.garbage.runStep()) abortCommand();
      size.onGarbageCollected();
      return OK;
    },
  },
  save: ({ put }) => context.pages.writeChanges(put),
  leaderJobs: (node, replica) => [pageCollector(context.pages.garbage, keyspace, node, replica)],
});

/** Proposes steps once per tick, unless some are in flight. A step deletes up to a few thousand pages. */
function pageCollector(
  garbage: PageGarbage,
  { size }: Keyspace,
  { store }: JobServices,
  replica: JobReplica,
): LeaderJob {
  let inFlight: InternalRequest | undefined;
  return {
    tick() {
      if (inFlight !== undefined || !replica.canSubmit || garbage.isEmpty || store.full) return;
      if (size.pendingRows > PENDING_ROWS_MAX) return;
      coverageProbe("replica: unlinked pages collected");
      const steps = Math.min(STEPS_MAX, Math.ceil(garbage.itemCount / BACKLOG_ITEMS));
      for (let step = 0; step < steps && replica.canSubmit; step += 1) {
        // The outcome does not matter, because the next tick looks at the queue again.
        const request = new InternalRequest(COLLECT_PAGES, [], () => {
          if (inFlight === request) inFlight = undefined;
        });
        inFlight = request;
        replica.submitWrite(request, request.args);
      }
    },
    leadershipLost() {
      inFlight = undefined;
    },
  };
}
