/* Writes for the profile `standby`, in the databases that the ledger does not use. */

import { groupId, slot, withDatabaseNumber, withMultiSlotFlag } from "sherd/core/base";
import { CLEAR_KEYS, SWAP } from "sherd/core/execution/state-machine";
import type { SimHost } from "../node/index.ts";
import { multi, type Program, send } from "../transactions/index.ts";
import type { Random, World } from "../world/index.ts";
import { ACCOUNTS } from "./ledger.ts";

const DATABASES = [1, 2, 3] as const;
/** A hash with all these fields has several pages. */
const FIELDS = 40;

/** Changes hashes, which never lose a field, so that their pages do not wait for garbage collection. */
export function* changeHashes(world: World, random: Random): Program {
  const key = (): string => `${random.pick(ACCOUNTS)}hash`;
  const database = (): string => String(random.pick(DATABASES));
  // In an old cluster, some fields have overflow pages, so each write of them takes another page number.
  const bytesOf = (number: number): number => (world.age.isOld && number % 4 === 0 ? 300 : 200);
  const field = (number: number): string[] => [`f${number}`, String(random.below(1e6)).padEnd(bytesOf(number), ".")];
  const edit = (): string[] => ["hset", key(), ...field(random.below(FIELDS))];
  const fill = (): string[] => ["hset", key(), ...Array.from({ length: FIELDS }, (_, at) => field(at)).flat()];
  const [selected, renamed] = [database(), key()];
  const rare = [
    [["del", key()]],
    multi([
      ["hset", renamed, ...field(0)],
      ["rename", renamed, key()],
    ]),
    [["move", key(), String((Number(selected) % DATABASES.length) + 1)]],
    [["swapdb", database(), database()]],
  ];
  const requests = [[edit()], multi([edit(), edit()]), random.chance(0.6) ? [fill()] : random.pick(rare)];
  const options = { moment: () => world.moment(), count: (what: string) => world.coverage.count(what) };
  const [result] = yield* send(options, [[["select", selected]]], { patienceMs: 2_000 });
  if (result?.outcome === "done") yield* send(options, requests, { patienceMs: 2_000, continues: true });
}

/** Flushes or swaps a database in one of the first shards, as the cluster port does. */
export function changeOneShard({ process, node }: SimHost, shards: number, random: Random): void {
  const [group, database] = [groupId(1 + random.below(shards)), random.pick(DATABASES)];
  const command = random.chance(0.5)
    ? { spec: SWAP, slot: slot(0), args: [Uint8Array.of(database, random.pick(DATABASES))] }
    : { spec: CLEAR_KEYS, slot: withMultiSlotFlag(withDatabaseNumber(database, slot(0))), args: [] };
  process?.run(() => {
    if (node?.replicaOf(group)?.leads !== true) return;
    node.components.routing.route(
      group,
      { ...command, redirect: false, allowStale: false, complete() {} },
      command.args,
    );
    node.requestIteration();
  });
}
