import { expect, test } from "vitest";
import type { InternalRequest } from "../feature.ts";
import { pageGcFeature } from "./page-gc.ts";

test.for([
  [100, 1],
  [1_000_000, 4],
] as const)("with %i items in the queue, a tick proposes %i steps", ([itemCount, steps]) => {
  const state = { context: { pages: { garbage: { itemCount } } }, keyspace: { size: { pendingRows: 0 } } };
  const proposed: InternalRequest[] = [];
  const replica = { canSubmit: true, submitWrite: (request: InternalRequest) => proposed.push(request) };
  const [job] = pageGcFeature(state as never).leaderJobs!({ store: {} } as never, replica as never);
  for (let round = 0; round < 2; round += 1) {
    job!.tick(0);
    job!.tick(0);
    expect(proposed).toHaveLength(steps);
    for (const request of proposed.splice(0)) request.complete();
  }
});
