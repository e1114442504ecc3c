/**
 * The commands of the table run with large values, replies and arguments, and the nodes stay within the smallest budget.
 * A command may be refused. SHERD_TEST_NODES, SHERD_TEST_ELEMENTS, SHERD_TEST_ARGUMENT_KIB and SHERD_TEST_CLIENTS set the sizes.
 */
import { randomBytes } from "node:crypto";
import { RespConnection } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { SeededRandom } from "../../packages/server/src/core/base/seeded-random.ts";
import { commandsByOpcode } from "../../packages/server/src/core/execution/commands/index.ts";
import { startCappedCluster } from "../harness/capped-cluster.ts";
import { type Argument, randomCommand, type Syntax, writeCommandsOf } from "../harness/command-table.ts";
import { DUMPED, familiesOf, startOfReply, upTo } from "../harness/long-commands.ts";

const knob = (name: string, fallback: number): number => Number(process.env[`SHERD_TEST_${name}`] ?? fallback);
const NODES = knob("NODES", 1);
const ELEMENTS = knob("ELEMENTS", 64_000);
const ARGUMENT_BYTES = knob("ARGUMENT_KIB", 2_048) * 1024;
const CLIENTS = knob("CLIENTS", 4);
const LARGE = "<large>";
const OPTIONS = { timeout: 900_000 };

// `cold-commands.timed.test.ts` checks that the cases cover every command that the table declares long.
test.for(Object.entries(familiesOf(ELEMENTS)))("long commands on %s", OPTIONS, async ([, { fill, cases }]) => {
  const { ports, callAll, expectWithinBudget } = await startCappedCluster(NODES);
  for (const batch of fill) await callAll(batch());
  for (const text of cases) {
    const [dumped = ""] = text.includes(DUMPED) ? ((await callAll([["dump", "k"]])) as Uint8Array[]) : [];
    const line = text.split(" ").map((word) => (word === DUMPED ? dumped : word));
    for (const [route, port] of Object.entries(ports)) {
      if (line.includes("w")) await callAll([["copy", "k", "w", "replace"]]);
      expect.soft(await startOfReply(port, line), text).not.toMatch(/^-(?!.*memoryMib)/);
      await expectWithinBudget(`${text}, ${route}`);
    }
  }
});

const has = ({ parts }: Pick<Syntax, "parts">, type: string): boolean =>
  parts.some((part) => part.type === type || has(part, type));

/** Returns a command whose first string is large. Its other arguments are plausible, but the command may still fail. */
function withLargeString(syntax: Syntax, random: SeededRandom): string[] {
  const valueOf = ({ type }: Argument): string => (type === "string" ? LARGE : type === "key" ? syntax.name : "1");
  for (;;) {
    const words = randomCommand(syntax, random, valueOf);
    if (words.includes(LARGE))
      return words.map((word, at) => (word === LARGE && at > words.indexOf(LARGE) ? "1" : word));
  }
}

test("every command on keys that takes a string, with a large one from several clients", OPTIONS, async () => {
  const { ports, expectWithinBudget } = await startCappedCluster(NODES);
  const connection = await RespConnection.open({ host: "127.0.0.1", port: ports.directly });
  onTestFinished(() => connection.destroy());
  const reads = commandsByOpcode.filter(({ flags }) => flags.includes("readonly")).map(({ name }) => name);
  // A command without a string has no large argument, and one without keys stores none. MIGRATE connects to other servers.
  const commands = (await writeCommandsOf(connection, reads)).filter(
    (syntax) => has(syntax, "key") && has(syntax, "string") && syntax.name !== "migrate",
  );
  expect(commands.length).toBeGreaterThan(100);
  const [random, large] = [new SeededRandom(1), randomBytes(ARGUMENT_BYTES)];
  for (const syntax of commands) {
    const line = withLargeString(syntax, random).map((word) => (word === LARGE ? large : word));
    for (const [route, port] of Object.entries(ports)) {
      const replies = await Promise.all(upTo(CLIENTS).map(() => startOfReply(port, line)));
      expect.soft(replies, syntax.name).not.toContain("-closed");
      await expectWithinBudget(`${syntax.name}, ${route}`);
    }
  }
});

test("40 concurrent SETs of 6 MiB stay within the budget on three nodes", OPTIONS, async () => {
  const { ports, expectWithinBudget } = await startCappedCluster(3);
  const value = randomBytes(6 * 1024 * 1024);
  for (const [route, port] of Object.entries(ports)) {
    const replies = await Promise.all(upTo(40).map((at) => startOfReply(port, ["set", `large:${at}`, value])));
    expect
      .soft(
        replies.filter((reply) => !reply.startsWith("+OK") && (route === "directly" || !reply.includes("memoryMib"))),
        route,
      )
      .toEqual([]);
    await expectWithinBudget(`40 SETs, ${route}`);
  }
});
