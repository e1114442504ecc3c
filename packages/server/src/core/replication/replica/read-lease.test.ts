import { expect, test } from "vitest";
import type { Env } from "../../env/index.ts";
import { OK } from "../../execution/commands/index.ts";
import type { InternalRequest } from "../../execution/state-machine/index.ts";
import { ReadLease } from "./read-lease.ts";
import type { ReplicaView } from "./types.ts";

/** A leader whose first round was sent at time 0 and has been confirmed. */
function leader() {
  const now = { monotonicMs: 0, wallMs: 0, isWanted: true };
  const timers: (() => void)[] = [];
  const proposed: InternalRequest[] = [];
  const env = {
    monotonicMs: () => now.monotonicMs,
    wallMs: () => now.wallMs,
    setTimer: (_: number, done: () => void) => void timers.push(done),
  } as Env;
  const stateMachine = { allowsLeases: true, applied: { term: 2 } };
  const replica = { term: 2, stateMachine, wake: () => {} };
  const lease = new ReadLease({ env, wantsLeases: () => now.isWanted }, replica as unknown as ReplicaView);
  lease.onRoundBegun(1);
  lease.onRoundConfirmed(1);
  const tick = (): void => lease.tick({ canSubmit: true, submitWrite: (request) => void proposed.push(request) });
  return { lease, now, timers, proposed, replica, tick };
}

test.each([
  [14, 14, "valid"],
  [44, 44, "renew"],
  [45, 0, "none"],
  [0, 45, "none"],
  [1, -1, "none"],
])("after %i ms on the monotonic clock and %i ms on the wall clock, the lease is %s", (monotonicMs, wallMs, state) => {
  const { lease, now } = leader();
  Object.assign(now, { monotonicMs, wallMs });
  expect(lease.check()).toBe(state);
});

test("a leader that has proposed to forbid leases uses none until it has allowed them again", () => {
  const { lease, now, proposed, tick } = leader();
  now.isWanted = false;
  tick();
  expect(lease.check()).toBe("none");
  // The outcome is unknown, so the proposal may still be committed.
  proposed[0]!.complete({ type: "error", kind: "INDETERMINATE", text: "" });
  now.isWanted = true;
  tick();
  expect(lease.check()).toBe("none");
  proposed[1]!.complete(OK);
  expect(lease.check()).toBe("valid");
});

test("a new leader forbids no leases while it waits, and goes on waiting if it is deposed", () => {
  const { lease, now, timers, proposed, replica, tick } = leader();
  replica.term = 3;
  lease.onElected();
  now.isWanted = false;
  tick();
  expect(proposed).toEqual([]);
  lease.onStepDown();
  expect(lease.delaysApplying).toBe(true);
  timers[0]!();
  expect(lease.delaysApplying).toBe(false);
});
