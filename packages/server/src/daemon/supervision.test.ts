import { expect, test } from "vitest";
import { READY_BACKOFF_MS_MAX, RESTART_BACKOFF_MS, STABLE_MS } from "./limits.ts";
import { EXIT_CLEAN, EXIT_FAILED, EXIT_REFUSED, Supervision } from "./supervision.ts";

const limits = { missedPollsMax: 3, missedPollsStartingMax: 10 };
const started = (): Supervision => new Supervision("node-1", limits);
const delayOf = (actions: ReturnType<Supervision["exited"]>): number | undefined =>
  actions.find((order) => order.kind === "start")?.afterMs;

test("a stable node that crashes is restarted immediately", () => {
  const node = started();
  node.ready(1_000);
  expect(node.state).toBe("serving");
  expect(node.exited(1_000 + STABLE_MS, null, "SIGKILL")).toEqual([
    { kind: "print", text: "node-1 was killed by SIGKILL; restarting it now" },
    { kind: "start", afterMs: 0 },
  ]);
  expect(node.state).toBe("starting");
});

test("the restart delay of a crashing node grows up to a limit", () => {
  const node = started();
  const delays = Array.from({ length: 10 }, () => delayOf(node.exited(0, EXIT_FAILED, null)));
  expect(delays.slice(0, RESTART_BACKOFF_MS.length)).toEqual(RESTART_BACKOFF_MS);
  expect(new Set(delays.slice(RESTART_BACKOFF_MS.length))).toEqual(new Set([RESTART_BACKOFF_MS.at(-1)]));
});

test("the backoff is reset only after a node has been ready for long enough", () => {
  const node = started();
  expect(delayOf(node.exited(0, EXIT_FAILED, null))).toBe(0);
  node.ready(100);
  expect(delayOf(node.exited(200, null, "SIGSEGV"))).toBe(RESTART_BACKOFF_MS[1]);
  node.ready(1_000);
  expect(delayOf(node.exited(1_000 + STABLE_MS, null, "SIGSEGV"))).toBe(0);
});

test("a node that becomes ready each time has a short restart delay", () => {
  const node = started();
  const delays = Array.from({ length: 10 }, (_, at) => {
    node.ready(at * STABLE_MS);
    return delayOf(node.exited(at * STABLE_MS + 1, null, "SIGKILL"));
  });
  expect(delays).toEqual([0, ...Array.from({ length: 9 }, () => READY_BACKOFF_MS_MAX)]);
});

test("an unrequested exit with code 0 counts as a crash", () => {
  const node = started();
  node.ready(0);
  expect(delayOf(node.exited(STABLE_MS, EXIT_CLEAN, null))).toBe(0);
});

test("a node that refuses to start is not restarted", () => {
  const node = started();
  expect(node.exited(0, EXIT_REFUSED, null)).toEqual([
    { kind: "print", text: "node-1 will not be restarted until the problem is fixed" },
  ]);
  expect(node.state).toBe("refused");
  expect(node.poll()).toEqual([]);
});

test("a ready node without heartbeats is killed once and then restarted", () => {
  const node = started();
  node.ready(0);
  node.heartbeat();
  for (let poll = 0; poll < limits.missedPollsMax; poll += 1) expect(node.poll()).toEqual([]);
  expect(node.poll().map((order) => order.kind)).toEqual(["print", "kill"]);
  expect(node.poll()).toEqual([]);
  expect(delayOf(node.exited(STABLE_MS, null, "SIGKILL"))).toBe(0);
  for (let poll = 0; poll < limits.missedPollsMax; poll += 1) expect(node.poll()).toEqual([]);
});

test("a heartbeat resets the count of missed polls", () => {
  const node = started();
  node.ready(0);
  for (let poll = 0; poll < 50; poll += 1) {
    expect(node.poll()).toEqual([]);
    if (poll % limits.missedPollsMax === 0) node.heartbeat();
  }
});

test("a starting node may miss more heartbeats than a ready node", () => {
  const node = started();
  for (let poll = 0; poll < limits.missedPollsStartingMax; poll += 1) expect(node.poll()).toEqual([]);
  expect(node.poll().map((order) => order.kind)).toEqual(["print", "kill"]);
});

test("a node that was told to stop is neither killed as hung nor restarted", () => {
  const node = started();
  node.ready(0);
  node.stopping();
  for (let poll = 0; poll < 20; poll += 1) expect(node.poll()).toEqual([]);
  expect(node.exited(100, EXIT_CLEAN, null)).toEqual([]);
  node.ready(200);
  expect(node.state).toBe("stopped");
});

test("a start that was killed gets more time, so that a long write-ahead log causes no endless restarts", () => {
  const node = started();
  const pollsUntilKilled = (): number => {
    let polls = 0;
    while (node.poll().length === 0) polls += 1;
    node.exited(0, null, "SIGKILL");
    return polls;
  };
  expect([pollsUntilKilled(), pollsUntilKilled(), pollsUntilKilled()]).toEqual([10, 50, 50]);
});
