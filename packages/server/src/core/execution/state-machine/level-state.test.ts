import { expect, test } from "vitest";
import { index, LEVEL_1, LEVEL_NEWEST, latin1, replicaId, slot, term, utf8Bytes } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { EntryKind } from "../../raft/index.ts";
import { type Keyspace, NO_ROW } from "../../storage/store/index.ts";
import { type CommandSpec, commandByName, commandByOpcode } from "../commands/index.ts";
import { initialSystemRows } from "./applied.ts";
import { EntryEncoder } from "./entry.ts";
import { encodeLevel, LevelState } from "./level-state.ts";
import { Opcode } from "./opcodes.ts";
import { ShardStateMachine } from "./shard-state-machine.ts";

const SET = commandByName(utf8Bytes("set")) as CommandSpec;

/** A shard whose rows are all in memory; `level` is looked at when a command writes. */
function world(system = initialSystemRows([replicaId(1)])) {
  const levels: number[] = [];
  const keyspace = {
    group: 1,
    system: (name: string) => system.get(name),
    systemNames: () => [],
    get: () => null,
    metadata: () => null,
    expiryOf: () => NO_ROW,
    put: () => void levels.push(machine.level),
    putSystem: (name: string, bytes: Uint8Array) => void system.set(name, bytes),
    deleteSystem: (name: string) => void system.delete(name),
  };
  const machine = new ShardStateMachine({ latin1 } as unknown as Env, keyspace as unknown as Keyspace, commandByOpcode);
  const apply = (...commands: [opcode: number, ...args: Uint8Array[]][]): void => {
    const encoder = new EntryEncoder();
    for (const [opcode, ...args] of commands) encoder.add(opcode, slot(7), undefined, args);
    const next = index(machine.applied.index + 1);
    machine.apply({ index: next, term: term(1), kind: EntryKind.normal, data: encoder.finish(0) }, undefined);
  };
  return { machine, system, levels, apply };
}
const set: [number, Uint8Array, Uint8Array] = [SET.opcode, utf8Bytes("k"), utf8Bytes("v")];
const raise = (level: number): [number, Uint8Array] => [Opcode.level, encodeLevel(level)];

test("a new level applies from the next entry on, so each entry has one level", () => {
  const { machine, levels, apply } = world();
  apply(set, raise(LEVEL_NEWEST), set);
  apply(set);
  expect(levels).toEqual([LEVEL_1, LEVEL_1, LEVEL_NEWEST]);
  apply(raise(LEVEL_1));
  expect(machine.level).toBe(LEVEL_NEWEST);
});

test("the level is stored in a system row, and defaults to 1", () => {
  const { machine, system, apply } = world();
  machine.saveSystemRows();
  expect(system.has("level")).toBe(false);
  apply(raise(LEVEL_NEWEST));
  machine.saveSystemRows();
  expect(world(system).machine.level).toBe(LEVEL_NEWEST);
});

test("a level change survives if the state is flushed in the middle of its entry", () => {
  const rows = new Map<string, Uint8Array>();
  const put = (name: string, bytes: Uint8Array): unknown => rows.set(name, bytes);
  const state = LevelState.read(() => undefined, "shard 1");
  state.raise(LEVEL_NEWEST);
  state.writeChanges(put);
  const later = LevelState.read((name) => rows.get(name), "shard 1");
  expect(later.current).toBe(LEVEL_1);
  later.endOfEntry();
  expect(later.current).toBe(LEVEL_NEWEST);
  later.writeChanges(put);
  expect(rows.get("level")).toEqual(encodeLevel(LEVEL_NEWEST));
});

test("an unknown level stops the replica before the entry has any effect", () => {
  const { levels, apply, system } = world();
  expect(() => apply(set, raise(LEVEL_NEWEST + 1))).toThrow(
    `shard 1, index 2: level ${LEVEL_NEWEST + 1}, which this version does not`,
  );
  expect(() => apply(set, [Opcode.level])).toThrow(/a raise names no level/);
  expect(levels).toEqual([]);
  system.set("level", encodeLevel(LEVEL_NEWEST + 1));
  expect(() => world(system)).toThrow(
    `rows of shard 1 have level ${LEVEL_NEWEST + 1}; this version reads levels up to ${LEVEL_NEWEST}`,
  );
});
