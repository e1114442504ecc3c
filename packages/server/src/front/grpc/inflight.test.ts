import { expect, test } from "vitest";
import { InFlightLimit, type LimitedCall } from "./inflight.ts";
import { INFLIGHT_BYTES_MAX, WAITING_BYTES_MAX, WAITING_MAX } from "./limits.ts";

/** Names of calls in the order in which they began. */
class Calls {
  readonly begun: string[] = [];

  make(name: string, bytes = 1): LimitedCall {
    return { bytes, begin: () => void this.begun.push(name) };
  }
}

test("calls beyond the limit start in FIFO order", () => {
  const inflight = new InFlightLimit(2);
  const calls = new Calls();
  const [a, b, c, d] = ["a", "b", "c", "d"].map((name) => calls.make(name)) as [
    LimitedCall,
    LimitedCall,
    LimitedCall,
    LimitedCall,
  ];
  for (const call of [a, b, c, d]) expect(inflight.enter(call)).toBe(true);
  expect(calls.begun).toEqual(["a", "b"]);
  inflight.leave(b);
  expect(calls.begun).toEqual(["a", "b", "c"]);
  inflight.leave(a);
  inflight.leave(c);
  expect(calls.begun).toEqual(["a", "b", "c", "d"]);
});

test("a call that is cancelled in the queue never starts, and delays no other call", () => {
  const inflight = new InFlightLimit(1);
  const calls = new Calls();
  const [a, b, c] = ["a", "b", "c"].map((name) => calls.make(name)) as [LimitedCall, LimitedCall, LimitedCall];
  for (const call of [a, b, c]) inflight.enter(call);
  inflight.leave(b);
  inflight.leave(a);
  expect(calls.begun).toEqual(["a", "c"]);
});

test("the queue is bounded", () => {
  const inflight = new InFlightLimit(1);
  const calls = new Calls();
  const first = calls.make("first");
  inflight.enter(first);
  for (let n = 0; n < WAITING_MAX; n += 1) expect(inflight.enter(calls.make(`${n}`))).toBe(true);
  expect(inflight.enter(calls.make("one too many"))).toBe(false);
  expect(inflight.fullMessage).toMatch(new RegExp(`^1 calls are in flight on this node and ${WAITING_MAX} are queued`));
  inflight.leave(first);
  expect(inflight.enter(calls.make("again"))).toBe(true);
});

test("the bytes of running and waiting calls are bounded, but a single call may have any size", () => {
  const inflight = new InFlightLimit(100);
  const calls = new Calls();
  const huge = calls.make("huge", INFLIGHT_BYTES_MAX + 1);
  inflight.enter(huge);
  const large = calls.make("large", INFLIGHT_BYTES_MAX - 1);
  expect(inflight.enter(large)).toBe(true);
  const small = calls.make("small", 1);
  expect(inflight.enter(small)).toBe(true);
  expect(inflight.enter(calls.make("too much", WAITING_BYTES_MAX))).toBe(false);
  // The small call must not overtake the large one, which could otherwise starve.
  expect(calls.begun).toEqual(["huge"]);
  inflight.leave(huge);
  expect(calls.begun).toEqual(["huge", "large", "small"]);
});

test("when the large call at the head of the queue is cancelled, the calls after it start", () => {
  const inflight = new InFlightLimit(100);
  const calls = new Calls();
  const running = calls.make("running", 2);
  inflight.enter(running);
  const large = calls.make("large", INFLIGHT_BYTES_MAX - 1);
  inflight.enter(large);
  inflight.enter(calls.make("small"));
  inflight.leave(large);
  expect(calls.begun).toEqual(["running", "small"]);
});

test("calls that complete synchronously do not deepen the stack", () => {
  const inflight = new InFlightLimit(1);
  const first: LimitedCall = { bytes: 1, begin: () => {} };
  inflight.enter(first);
  let ended = 0;
  for (let n = 0; n < WAITING_MAX; n += 1) {
    const call: LimitedCall = {
      bytes: 1,
      begin: () => {
        ended += 1;
        inflight.leave(call);
      },
    };
    inflight.enter(call);
  }
  inflight.leave(first);
  expect(ended).toBe(WAITING_MAX);
});
