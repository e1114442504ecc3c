import { expect, test } from "vitest";
import { LEVEL_NEWEST, SESSION_IDLE_MS, SESSION_STEP_MS_MAX } from "../../../base/index.ts";
import { sessionIdOfBase } from "../moves/session-merge.ts";
import { ClientSessions } from "../sessions/client-sessions.ts";
import { NodeSessions } from "../sessions/node-sessions.ts";
import { Entries, Replica, SLOT } from "../testing/replica.ts";

const NOW_MS = 1_000_000;
const AHEAD_MS = 90_000_000;
const BASE = 2 ** 40;

/** Applies one entry after log time has been pushed ahead, with a crash after each command. */
function afterJump(...lines: string[]): { entries: Entries; replica: Replica } {
  const [entries, replica] = [new Entries().raise(), new Replica(1_000_000)];
  entries.logTimeMs = AHEAD_MS;
  entries.add("xadd s * f v");
  replica.apply(entries);
  entries.logTimeMs = NOW_MS;
  entries.add(...lines);
  replica.apply(entries, () => {
    replica.flush();
    replica.crash();
    return true;
  });
  return { entries, replica };
}

test("log time is lowered although a crash interrupts the entry, and stream ids do not go back", () => {
  const { entries, replica } = afterJump(`lower ${NOW_MS} ${AHEAD_MS} 0 0`, "clear");
  replica.flush();
  replica.crash();
  expect(replica.machine.applied).toMatchObject({ logTimeMs: NOW_MS, lowerings: 1 });
  entries.add("xadd s * f v");
  replica.apply(entries);
  expect(replica.read("xrange s - +")).toContain(`${AHEAD_MS}-1`);
});

test.each([`${AHEAD_MS - 1} 0 0`, `${AHEAD_MS} 1 0`, `${AHEAD_MS} 0 1`])(
  "log time stays if the leader has checked another state (%s)",
  (checked) => expect(afterJump(`lower ${NOW_MS} ${checked}`).replica.machine.applied.logTimeMs).toBe(AHEAD_MS),
);

test("sessions go on aging from the lower time", () => {
  const [ofNodes, ofClients] = [new NodeSessions(), new ClientSessions(AHEAD_MS)];
  ofNodes.open(1, AHEAD_MS);
  ofClients.open(2, BASE, AHEAD_MS);
  for (const sessions of [ofNodes, ofClients]) {
    sessions.lowerTime(NOW_MS);
    for (let ms = 0; ms <= SESSION_IDLE_MS; ms += SESSION_STEP_MS_MAX) sessions.expire(NOW_MS + ms);
    expect(sessions.size).toBe(1);
    sessions.expire(NOW_MS + SESSION_IDLE_MS + 1);
    expect(sessions.size).toBe(0);
  }
});

test.each(["source", "destination"])("a move does not revive a session that expired early at its %s", (place) => {
  const [lowered, other] = [new ClientSessions(NOW_MS), new ClientSessions(NOW_MS)];
  for (const sessions of [lowered, other]) sessions.open(1, BASE, NOW_MS);
  for (let ms = NOW_MS; lowered.size > 0; ms += SESSION_STEP_MS_MAX) lowered.expire(ms);
  lowered.lowerTime(NOW_MS + 5_000);
  const [from, to, moved] = place === "source" ? [lowered, other, SLOT] : [other, lowered, SLOT + 1];
  to.adopt(from.rows(), { from: moved, to: moved }, NOW_MS + 6_000);
  const id = to.storedIdOf(sessionIdOfBase(BASE), BASE + 1);
  expect(to.has(id)).toBe(true);
  expect(to.check(id, BASE + 1, BASE + 1, SLOT, LEVEL_NEWEST)).toMatchObject({ kind: "SESSIONUNKNOWN" });
});
