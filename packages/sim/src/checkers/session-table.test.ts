import {
  groupId,
  type Index,
  latin1Bytes,
  SESSION_IDLE_MS,
  SESSION_REPLIES_MAX,
  slot,
  type Term,
} from "sherd/core/base";
import { commandByName } from "sherd/core/execution/commands";
import { EntryEncoder, Opcode, SESSION_LIMITS, type SessionHeader } from "sherd/core/execution/state-machine";
import { BOOTSTRAP, type Entry, EntryKind } from "sherd/core/raft";
import { beforeEach, expect, test } from "vitest";
import { LSNS_PER_ENTRY, lsnAt } from "../node/index.ts";
import { SessionTable } from "./session-table.ts";

const GROUP = groupId(1);
const opcodeOf = (name: string): number => commandByName(latin1Bytes(name))?.opcode as number;

let table: SessionTable;
let last: Index;
/** Opened at the first position of the first entry. */
const SESSION = (BOOTSTRAP.index + 1) * LSNS_PER_ENTRY;

type Written = readonly [opcode: number, sessionHeader?: SessionHeader];

function commit(commands: readonly Written[], logTimeMs = 0): Index {
  const encoder = new EntryEncoder();
  for (const [opcode, sessionHeader] of commands) encoder.add(opcode, slot(0), sessionHeader, []);
  last = (last + 1) as Index;
  const entry: Entry = { index: last, term: 1 as Term, kind: EntryKind.normal, data: encoder.finish(logTimeMs) };
  table.committed(GROUP, entry);
  // Every other replica commits it, too.
  table.committed(GROUP, entry);
  return last;
}

const set = (sequence: number, ackedBelow = 1): Written => [
  opcodeOf("set"),
  { session: SESSION, sequence, ackedBelow },
];
/** Returns the check of a replica that has run a SET at each of these positions of the entry, and nothing between them. */
const ran =
  (index: Index, ...positions: number[]) =>
  (): void => {
    const lsns = positions.map((position) => lsnAt(index, position));
    for (const [at, lsn] of lsns.entries()) table.applied(GROUP, lsn, "set", "n1", lsns[at - 1]);
  };

beforeEach(() => {
  table = new SessionTable();
  last = BOOTSTRAP.index;
  commit([[Opcode.sessionOpen]]);
});

test("the next command of a session takes effect, as does every command without a session", () => {
  const index = commit([set(1), [opcodeOf("set")], set(2)]);
  expect(ran(index, 0, 1, 2)).not.toThrow();
  expect(ran(index, 0, 2)).toThrow("the model expects [set,set,set]");
});

test("a replica must not skip an expected command, wherever its process started", () => {
  const index = commit([set(1), set(1), [opcodeOf("incr")], set(2)]);
  const at = (position: number): number => index * LSNS_PER_ENTRY + position;
  expect(() => table.applied(GROUP, at(0), "set", "n1", at(-LSNS_PER_ENTRY))).not.toThrow();
  expect(() => table.applied(GROUP, at(2), "incr", "n1", at(0))).not.toThrow();
  expect(() => table.applied(GROUP, at(2), "incr", "n1")).not.toThrow();
  expect(() => table.applied(GROUP, at(3), "set", "n1", at(2))).not.toThrow();
  expect(() => table.applied(GROUP, at(1), "set", "n1", at(0))).toThrow(
    "ran [set at 1], but the model expects [set,incr,set]",
  );
  expect(() => table.applied(GROUP, at(2), "set", "n1", at(0))).toThrow();
  expect(() => table.applied(GROUP, at(3), "set", "n1", at(0))).toThrow();
  expect(() => table.applied(GROUP, at(0), "set", "n1", at(0))).toThrow();
});

test("a retry is not executed again, in the same entry or a later one", () => {
  const first = commit([set(1), set(1)]);
  expect(ran(first, 0)).not.toThrow();
  expect(ran(first, 0, 1)).toThrow();
  const later = commit([set(1)]);
  expect(ran(later, 0)).toThrow("each command of a session takes effect once");
});

test("a command that is out of order or has an unknown session is not executed", () => {
  expect(ran(commit([set(2)]), 0)).toThrow();
  expect(ran(commit([[opcodeOf("set"), { session: 5, sequence: 1, ackedBelow: 1 }]]), 0)).toThrow();
});

test("a command that the leader rejected consumes its sequence number", () => {
  expect(ran(commit([[Opcode.refuse, { session: SESSION, sequence: 1, ackedBelow: 1 }], set(1)]), 1)).toThrow();
  expect(ran(commit([set(2)]), 0)).not.toThrow();
});

test("a session with too many stored replies accepts nothing until some are acknowledged", () => {
  for (let sequence = 1; sequence <= SESSION_REPLIES_MAX; sequence += 1) commit([set(sequence)]);
  expect(ran(commit([set(SESSION_REPLIES_MAX + 1)]), 0)).toThrow();
  expect(ran(commit([set(SESSION_REPLIES_MAX + 1, 2)]), 0)).not.toThrow();
});

test("an idle session expires by log time", () => {
  expect(ran(commit([set(1)], SESSION_IDLE_MS), 0)).not.toThrow();
  expect(ran(commit([set(2)], 2 * SESSION_IDLE_MS + 1), 0)).toThrow();
});

test("a full session table evicts the least recently used session", () => {
  table = new SessionTable({ ...SESSION_LIMITS, sessionsMax: 2 });
  last = BOOTSTRAP.index;
  const of = (session: number, sequence: number): Written => [opcodeOf("set"), { session, sequence, ackedBelow: 1 }];
  const [first, second] = [SESSION, SESSION + 1];
  commit([[Opcode.sessionOpen], [Opcode.sessionOpen]], 1);
  expect(ran(commit([of(first, 1)], 2), 0)).not.toThrow();
  commit([[Opcode.sessionOpen]], 3);
  expect(ran(commit([of(first, 2), of(second, 1)], 4), 0)).not.toThrow();
  expect(ran(commit([of(first, 3), of(second, 1)], 5), 0, 1)).toThrow();
});
