import { expect, test } from "vitest";
import {
  LEVEL_2,
  LEVEL_3,
  SESSION_IDLE_MS,
  SESSION_REPLY_BYTES_MAX,
  SESSION_STEP_MS_MAX,
  slot,
} from "../../../base/index.ts";
import type { Reply } from "../../commands/index.ts";
import {
  CLIENT_SESSION_LIMITS,
  type ClientSessionLimits,
  ClientSessions,
  SEQUENCE_AHEAD_MAX,
} from "./client-sessions.ts";

const integer = (value: number): Reply => ({ type: "integer", value });
const kindOf = (reply: Reply | undefined): string | undefined => (reply?.type === "error" ? reply.kind : reply?.type);
const SLOT = slot(0);
const ID = 81_920;
const BASE = 4_000_000_007;

/** Runs a command as the state machine does. Returns its reply, and whether it ran. */
function run(sessions: ClientSessions, number: number, ackedBelow = 1, effect = (): Reply => integer(number)) {
  const known = sessions.check(ID, BASE + number, BASE + ackedBelow, SLOT, LEVEL_3);
  if (known !== undefined) return [known, false] as const;
  const reply = effect();
  sessions.storeReply(ID, BASE + number, reply, LEVEL_2);
  return [reply, true] as const;
}

/** As another replica has them after a snapshot. */
function copyOf(sessions: ClientSessions, rows: Map<string, Uint8Array>, logTimeMs: number): ClientSessions {
  sessions.writeChanges(
    (name, bytes) => rows.set(name, bytes),
    (name) => rows.delete(name),
  );
  const copy = new ClientSessions(logTimeMs);
  copy.load(
    [...rows.keys()].filter((name) => name.startsWith(ClientSessions.rowPrefix)),
    (name) => rows.get(name),
  );
  return copy;
}

test("sequence numbers are accepted in any order, once each, also after a restart", () => {
  const rows = new Map<string, Uint8Array>();
  let sessions = new ClientSessions(0);
  expect(sessions.open(ID, BASE)).toEqual(integer(ID));
  expect(run(sessions, 3)).toEqual([integer(3), true]);
  expect(run(sessions, 1)).toEqual([integer(1), true]);
  sessions = copyOf(sessions, rows, 0);
  expect(run(sessions, 3, 1, () => integer(-1))).toEqual([integer(3), false]);
  expect(run(sessions, 2, 2)).toEqual([integer(2), true]);
  const [again, ran] = run(sessions, 1, 2);
  expect([kindOf(again), ran]).toEqual(["SESSIONACKED", false]);
});

test("a sequence number of an unknown session is rejected", () => {
  const sessions = new ClientSessions(0);
  sessions.open(ID, BASE);
  expect(kindOf(sessions.check(ID, BASE, BASE, SLOT, LEVEL_3))).toBe("SESSIONUNKNOWN");
  expect(kindOf(sessions.check(ID, BASE + 2 + SEQUENCE_AHEAD_MAX, BASE + 2 + SEQUENCE_AHEAD_MAX, SLOT, LEVEL_3))).toBe(
    "SESSIONUNKNOWN",
  );
  expect(kindOf(sessions.check(ID + 1, BASE + 1, BASE + 1, SLOT, LEVEL_3))).toBe("SESSIONUNKNOWN");
  expect(run(sessions, 1)[1]).toBe(true);
});

test("the window of sequence numbers is limited, and starts at the first unacknowledged one", () => {
  const { window } = CLIENT_SESSION_LIMITS;
  const sessions = new ClientSessions(0);
  sessions.open(ID, BASE);
  expect(run(sessions, window)[1]).toBe(true);
  expect(kindOf(run(sessions, window + 1)[0])).toBe("SESSIONFULL");
  // The command's own acknowledgement moves the window.
  expect(run(sessions, window + 1, 2)[1]).toBe(true);
  expect(run(sessions, 3 * window, 2 * window + 1)[1]).toBe(true);
});

test("a full table refuses new sessions and evicts none; closing a session frees its LSN", () => {
  const limits: ClientSessionLimits = { ...CLIENT_SESSION_LIMITS, sessionsMax: 2 };
  const sessions = new ClientSessions(0, limits);
  sessions.open(ID, BASE);
  sessions.open(ID + 1, BASE);
  expect(kindOf(sessions.open(ID + 2, BASE))).toBe("SESSIONLIMIT");
  expect(run(sessions, 1)[1]).toBe(true);
  sessions.close(ID + 1, BASE + 1);
  expect(sessions.size).toBe(2);
  sessions.close(ID + 1, BASE);
  expect(kindOf(sessions.open(ID + 2, BASE))).toBe("integer");
});

test("idle sessions expire, but not because of one entry with a wrong clock", () => {
  const rows = new Map<string, Uint8Array>();
  let sessions = new ClientSessions(0);
  sessions.expire(1_000);
  sessions.open(ID, BASE);
  sessions.expire(1_000 + 100 * SESSION_IDLE_MS);
  sessions = copyOf(sessions, rows, 0);
  expect(run(sessions, 1)[1]).toBe(true);
  const steps = SESSION_IDLE_MS / SESSION_STEP_MS_MAX;
  let nowMs = 1_000 + 100 * SESSION_IDLE_MS;
  for (let step = 0; step < steps; step += 1) sessions.expire((nowMs += SESSION_STEP_MS_MAX));
  expect(sessions.size).toBe(1);
  sessions.expire(nowMs + 1);
  expect(sessions.size).toBe(0);
  copyOf(sessions, rows, 0);
  expect([...rows.keys()]).toEqual(["client-sessions"]);
});

test("a replica that restarted without sessions has the same rows as the others", () => {
  const [rows, copied] = [new Map<string, Uint8Array>(), new Map<string, Uint8Array>()];
  const sessions = new ClientSessions(0);
  const later = 10 * SESSION_STEP_MS_MAX;
  sessions.expire(later);
  const copy = copyOf(sessions, rows, later);
  for (const each of [sessions, copy]) {
    each.expire(later + 1);
    each.open(ID, BASE);
  }
  copyOf(sessions, rows, later);
  copyOf(copy, copied, later);
  expect(copied).toEqual(rows);
});

test("replies beyond the total limit are not stored, and only the session that stores many is refused", () => {
  const sessions = new ClientSessions(0, { ...CLIENT_SESSION_LIMITS, replyBytesMax: 4_000 });
  sessions.open(ID, BASE);
  sessions.open(ID + 1, BASE);
  const large = (bytes: number) => (): Reply => ({ type: "bulk", bytes: new Uint8Array(bytes) });
  expect(run(sessions, 1, 1, large(3_000))).toEqual([large(3_000)(), true]);
  // The client gets this reply, but a retry does not.
  expect(run(sessions, 2, 1, large(3_000))).toEqual([large(3_000)(), true]);
  expect([run(sessions, 1), run(sessions, 2)].map(([reply, ran]) => [kindOf(reply), ran])).toEqual([
    ["bulk", false],
    ["SESSIONACKED", false],
  ]);
  expect(run(sessions, 3, 1, large(950))[1]).toBe(true);
  expect(kindOf(run(sessions, 4)[0])).toBe("SESSIONFULL");
  expect(sessions.check(ID + 1, BASE + 1, BASE + 1, SLOT, LEVEL_3)).toBeUndefined();
  expect(run(sessions, 4, 4)[1]).toBe(true);
});

test("the last session leaves no row behind, regardless of when the replica flushed", () => {
  const rows = new Map<string, Uint8Array>();
  const sessions = new ClientSessions(0);
  const flush = (): string[] => {
    copyOf(sessions, rows, 0);
    sessions.removeUnusedClock((name) => rows.delete(name));
    return [...rows.keys()];
  };
  sessions.open(ID, BASE);
  expect(flush()).toEqual([`client-session:${ID}`, "client-sessions"]);
  sessions.close(ID, BASE);
  expect(flush()).toEqual([]);
});

test("from level 3 on, the replies of later writes cannot block the first unacknowledged write", () => {
  const sessions = new ClientSessions(0);
  sessions.open(ID, BASE);
  run(sessions, 3, 1, () => ({ type: "bulk", bytes: new Uint8Array(SESSION_REPLY_BYTES_MAX) }));
  expect(kindOf(sessions.check(ID, BASE + 1, BASE + 1, SLOT, LEVEL_2))).toBe("SESSIONFULL");
  expect(kindOf(run(sessions, 2, 1)[0])).toBe("SESSIONFULL");
  expect([run(sessions, 1, 1)[1], run(sessions, 2, 2)[1]]).toEqual([true, true]);
});
