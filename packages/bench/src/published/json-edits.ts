/** Measures the CPU time that one node needs for JSON commands. */
import { cpuSecondsOf } from "@sherd/testkit";
import { Redis } from "ioredis";
import { HOST } from "../redis/load.ts";
import type { Measurements } from "./results.ts";
import { chosenLoads, type Plan, Turns } from "./rounds.ts";
import { type Target, withTargets } from "./servers.ts";

type Command = readonly [string, ...string[]];

interface Case {
  readonly name: string;
  readonly document: string;
  /** They are sent in one pipeline. */
  readonly commands: readonly Command[];
}

const record = (id: number): string =>
  JSON.stringify({ id, name: `item ${id}`, tags: ["a", "b"], text: "x".repeat(62) });
const documentOf = (length: number): string => `{"items":[${Array.from({ length }, (_, id) => record(id)).join()}]}`;
const times = (length: number, make: (at: number) => Command): Command[] => Array.from({ length }, (_, at) => make(at));
const [small, large] = [documentOf(9), documentOf(10_000)];
const paths = Array.from({ length: 1_000 }, (_, at) => `$.items[${10 * at}].id`);

const usualCases = (size: string, document: string, count: number, middle: number): Case[] => [
  { name: `${count} gets, ${size}`, document, commands: times(count, () => ["JSON.GET", "k"]) },
  { name: `${count} sets, ${size}`, document, commands: times(count, () => ["JSON.SET", "k", "$", document]) },
  {
    name: `${count} changes of one field, ${size}`,
    document,
    commands: times(count, (at) => ["JSON.SET", "k", `$.items[${middle}].id`, `${at}`]),
  },
];

const CASES: readonly Case[] = [
  ...usualCases("1 KB", small, 500, 4),
  ...usualCases("1 MB", documentOf(8_400), 10, 4_200),
  { name: "`JSON.GET` with 1,000 paths, 1.2 MB", document: large, commands: [["JSON.GET", "k", ...paths]] },
  {
    name: "`JSON.MSET` with 1,000 paths, 1.2 MB",
    document: large,
    commands: [["JSON.MSET", ...paths.flatMap((path) => ["k", path, "<round>"])]],
  },
  ...[500, 5_000].map(
    (count): Case => ({
      name: `an array from ${count.toLocaleString("en")} \`JSON.ARRAPPEND\``,
      document: documentOf(0),
      commands: [
        ["JSON.CLEAR", "k", "$.items"],
        ...times(count, (id) => ["JSON.ARRAPPEND", "k", "$.items", record(id)]),
      ],
    }),
  ),
];

/** Repeats a case for `seconds`, first to warm up. A slower case runs only once. */
async function cpuMsOf(
  { port, processIds: pids }: Target,
  { document, commands }: Case,
  seconds: number,
): Promise<number> {
  const client = new Redis(port, HOST);
  let sent = 0;
  const send = ([name, ...args]: Command): Promise<unknown> =>
    client.callBuffer(
      name,
      args.map((arg) => (arg === "<round>" ? `${sent}` : arg)),
    );
  const repeat = async (): Promise<number> => {
    const [sentBefore, cpuBefore, endMs] = [sent, cpuSecondsOf(pids), performance.now() + 1_000 * seconds];
    for (; performance.now() < endMs; sent += 1) await Promise.all(commands.map(send));
    return (1_000 * (cpuSecondsOf(pids) - cpuBefore)) / (sent - sentBefore);
  };
  try {
    await send(["JSON.SET", "k", "$", document]);
    const firstMs = await repeat();
    return sent === 1 ? firstMs : await repeat();
  } finally {
    client.disconnect();
  }
}

export const measureJsonEdits = (plan: Plan): Promise<Measurements> =>
  withTargets({ ...plan, nodes: 1 }, [], async (targets) => {
    const costs = [];
    for (const one of chosenLoads(CASES, plan)) {
      const turns = new Turns<{ cpuMs: number }>(one.name);
      for (const target of targets) {
        await turns.take(1, target.system, async () => ({ cpuMs: await cpuMsOf(target, one, plan.seconds) }));
      }
      costs.push(turns.row);
    }
    return { costs };
  });
