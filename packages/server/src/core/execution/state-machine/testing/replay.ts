import { createHash } from "node:crypto";
import { ByteWriter, groupId, hashSlotOf, index, replicaId, SLOT_COUNT, type Slot } from "../../../base/index.ts";
import type { RangeResult } from "../../../env/index.ts";
import { BOOTSTRAP, EntryKind } from "../../../raft/index.ts";
import { listKeys } from "../../../replication/replica/all-keys.ts";
import { prefixStart } from "../../../storage/store/engine-format.ts";
import { type Keyspace, type Pins } from "../../../storage/store/index.ts";
import { World } from "../../../storage/store/testing/world.ts";
import { type CommandSpec, commandByOpcode, type Reply } from "../../commands/index.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { initialSystemRows } from "../applied.ts";
import { EntryDecoder } from "../entry.ts";
import { type KeyList } from "../keyspace/listed-slots.ts";
import type { CommandBudget } from "../limits/command-budget.ts";
import { isClientCommand } from "../opcodes.ts";
import { encodeReply } from "../replies/reply.ts";
import { ShardStateMachine } from "../shard-state-machine.ts";
import type { ShardLimits } from "../types.ts";

/** The stored rows are compared after this many entries. */
const ROWS_EVERY = 50;
/** Keys, pages, system rows and the two expiry indexes (docs/formats/store.md). */
const REPLICATED_CLASSES: readonly number[] = [0x01, 0x02, 0x40, 0x42, 0x43];

export interface ReplayOptions {
  /** The shard that the log belongs to, and the number of shards that the slots were first divided among. */
  readonly group?: number;
  readonly shards?: number;
  /** Also hashes what the last command of each entry has left of its limits. The log must start with a SET. */
  readonly hashesCharges?: boolean;
}

/**
 * Applies the entries of a shard's log to a new replica. Returns a short hash for each entry: of its replies, and at
 * intervals of all stored rows.
 */
export function replay(entries: readonly Uint8Array[], limits: ShardLimits, options: ReplayOptions = {}): string[] {
  const { group = 1, shards = 1, hashesCharges = false } = options;
  const world = new World();
  const store = world.open(1 << 20, undefined, { blockWords: 8_192 });
  const keyspace = world.get<Keyspace>((done) =>
    store.createKeyspace(groupId(group), replicaId(1), initialSystemRows([replicaId(1)]), done),
  );
  // All commands of a shard share one context, which only a handler gets to see.
  let budget: CommandBudget | undefined;
  const commandOf = (opcode: number): CommandSpec | undefined => {
    const spec = commandByOpcode(opcode);
    if (!hashesCharges || budget !== undefined || spec?.name !== "set") return spec;
    return {
      ...spec,
      run(context, slot, args) {
        budget = context as unknown as CommandBudget;
        return spec.run!(context, slot, args);
      },
    };
  };
  const shardOf = (slot: Slot) => groupId(1 + Math.floor((hashSlotOf(slot) * shards) / SLOT_COUNT));
  const dependencies = { lua: testLua, shardOf, onEffect: () => undefined };
  const machine = new ShardStateMachine(world.env, keyspace, commandOf, undefined, limits, dependencies);
  const ignore = (): void => undefined;
  keyspace.setOwner({
    hasRows: true,
    isOnlyCopy: false,
    onFreeze: () => machine.saveSystemRows(),
    onDurable: ignore,
    onFlushedToTables: ignore,
    onCorruption: (error) => {
      throw error;
    },
  });
  return entries.map((data, at) => {
    const entry = { index: index(BOOTSTRAP.index + 1 + at), term: BOOTSTRAP.term, kind: EntryKind.normal, data };
    const out = new ByteWriter(256);
    const sink = { reply: (_: number, reply: Reply) => encodeReply(out, reply) };
    const pins: Pins[] = [];
    for (let result = machine.apply(entry, sink); result.kind === "cacheMiss"; result = machine.apply(entry, sink)) {
      const { rows, keysToList: wanted } = result;
      if (wanted === undefined) pins.push(world.get<Pins>((arrived) => keyspace.fetch(rows, arrived)));
      else {
        const listing = { wanted, withExpiries: true, isOver: () => false };
        machine.provideKeyList(world.get<KeyList>((done) => listKeys(store, keyspace, listing, done)));
      }
    }
    keyspace.setAppliedIndex(entry.index);
    for (const each of pins) each.release();
    const hash = createHash("sha256").update(out.view());
    if (budget !== undefined && commandsOf(data).every(({ opcode }) => isClientCommand(opcode)))
      hash.update(`${budget.lookupsLeft} ${budget.valuesLeft} ${budget.workLeft}`);
    if ((at + 1) % ROWS_EVERY === 0 || at === entries.length - 1) {
      world.done((done) => store.flush(done));
      world.runUntilIdle();
      for (const bytes of storedRows(world, keyspace)) hash.update(bytes);
    }
    return hash.digest("hex").slice(0, 6);
  });
}

function commandsOf(data: Uint8Array): { opcode: number; text: string }[] {
  const decoder = new EntryDecoder();
  decoder.open(data, "golden");
  const commands = [];
  while (decoder.next()) {
    const { opcode, args } = decoder.command;
    commands.push({
      opcode,
      text: args
        .slice(0, 20)
        .map((arg) => Buffer.from(arg.subarray(0, 120)).toString("latin1"))
        .join(" "),
    });
  }
  return commands;
}

/** Describes the first entry whose hash is not the expected one. */
export function firstDifference(
  entries: readonly Uint8Array[],
  hashes: readonly string[],
  expected: readonly string[],
): string | undefined {
  const at = expected.findIndex((hash, position) => hash !== hashes[position]);
  if (at < 0) return undefined;
  const commands = commandsOf(entries[at] as Uint8Array).map(({ opcode, text }) => `${opcode} ${text}`);
  const rows = (at + 1) % ROWS_EVERY === 0 ? ", or the rows written before it" : "";
  return `entry ${at}${rows}: ${commands.join("; ").slice(0, 2_000)}`;
}

/** The keys are returned without the id of their keyspace, which each node chooses for itself. */
function* storedRows(world: World, keyspace: Keyspace): Generator<Uint8Array> {
  for (let database = 0; database < 16; database += 1) {
    const id = keyspace.database(database)?.prefix;
    if (id === undefined) continue;
    const all = { from: prefixStart(id), to: prefixStart(id + 1), rowsMax: 1e9, bytesMax: 1e12, values: true };
    for (const [key, value] of world.get<RangeResult>((done) => world.engine.range(all, done)).rows) {
      if (REPLICATED_CLASSES.includes(key[6] as number)) yield* [Uint8Array.of(database), key.subarray(4), value];
    }
  }
}
