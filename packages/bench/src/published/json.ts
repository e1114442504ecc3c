/** Measures reads and writes of JSON documents, on one node and on three. */
import { SeededRandom } from "sherd/core/base";
import { LoadGenerator, textOf } from "../redis/load.ts";
import type { Test } from "../redis/tests.ts";
import type { LoadResult, Measurements } from "./results.ts";
import { type Load, measureLoads, type Plan } from "./rounds.ts";
import { peer, runnersOf, type Target, withTargets } from "./servers.ts";
import { gatherLeaders } from "./sherd.ts";

const SETUPS = [
  { section: "jsonOneNode", nodes: 1, layout: "single" },
  { section: "jsonThreeNodes", nodes: 3, layout: "pair" },
] as const;
/** The number of documents is the plan's number of keys divided by `divisor`. */
const SIZES = [
  { name: "1 KB", bytes: 1_000, divisor: 10, connections: 64 },
  { name: "1 MB", bytes: 1_000_000, divisor: 3_125, connections: 8 },
] as const;
type Size = (typeof SIZES)[number];

/** Returns the tests on a document of small records. The field that changes is in the middle one. */
function testsOf({ name, bytes }: Size): [get: Test, set: Test, change: Test] {
  const random = new SeededRandom(bytes);
  const word = (): string => random.u32().toString(36);
  const items: string[] = [];
  for (let length = 0; length < bytes; ) {
    const id = items.length;
    const price = random.below(100_000) / 100;
    const item = JSON.stringify({
      id,
      code: textOf(id),
      name: word(),
      price,
      active: id % 2 === 0,
      tags: [word(), word()],
    });
    items.push(item);
    length += item.length + 1;
  }
  const key = `${bytes}:{<key>}`;
  const testOf = (action: string, ...command: string[]): Test => ({
    name: `${action}, ${name}`,
    commands: [command],
    pipeline: 1,
  });
  return [
    testOf("get", "JSON.GET", key),
    testOf("set", "JSON.SET", key, "$", `{"items":[${items.join()}]}`),
    testOf("change one field", "JSON.SET", key, `$.items[${items.length >> 1}].code`, '"<new>"'),
  ];
}

/** Stores the documents, and returns the loads on them. */
async function prepareLoads(targets: readonly Target[], size: Size, plan: Plan): Promise<Load[]> {
  const [get, set, change] = testsOf(size);
  const keys = Math.ceil(plan.keys / size.divisor);
  const systems = targets.map((target) => ({ ...target, generator: LoadGenerator.plain(target.port, keys) }));
  for (const { generator } of systems) await generator.fill([set], 1);
  for (const { cluster, generator } of systems) {
    if (cluster === undefined || size !== SIZES[0]) continue;
    const warmUp = (test: Test): Promise<unknown> => generator.measure(test, size.connections, 2 * plan.seconds);
    // A new node compiles its code during its first seconds under load.
    for (const test of [set, change, get]) await warmUp(test);
    await gatherLeaders(cluster, () => warmUp(get));
  }
  return [get, set, change].map((test) => ({
    name: test.name,
    isHeadline: false,
    runners: runnersOf(systems, ({ generator }) => ({
      run: (seconds) => generator.measure(test, size.connections, seconds),
    })),
  }));
}

export async function measureJson(plan: Plan): Promise<Measurements> {
  const loads: LoadResult[] = [];
  for (const { section, nodes, layout } of SETUPS) {
    await withTargets({ ...plan, nodes }, [peer("kvrocks", layout)], async (targets) => {
      for (const size of SIZES)
        loads.push(...(await measureLoads(section, await prepareLoads(targets, size, plan), plan)));
    });
  }
  return { loads };
}
