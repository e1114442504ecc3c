/**
 * The commands of the table run with large values, replies and arguments, and the nodes stay within the smallest budget.
 * A command may be refused, and one on a value beyond the budget must only stay below the cap.
 * SHERD_TEST_NODES, SHERD_TEST_ELEMENTS, SHERD_TEST_ARGUMENT_KIB and SHERD_TEST_CLIENTS set the sizes.
 */
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { allCommands } from "../../packages/server/src/core/execution/commands/index.ts";
import { CAP_MIB, startCappedCluster } from "../harness/capped-cluster.ts";
import { formsOf } from "../harness/command-forms.ts";
import { DUMPED, familiesOf, membersOf, startOfReply, upTo } from "../harness/long-commands.ts";

const knob = (name: string, fallback: number): number => Number(process.env[`SHERD_TEST_${name}`] ?? fallback);
const NODES = knob("NODES", 1);
const ELEMENTS = knob("ELEMENTS", 64_000);
const ARGUMENT_BYTES = knob("ARGUMENT_KIB", 2_048) * 1024;
const CLIENTS = knob("CLIENTS", 4);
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

/** At some of these sizes a command is just within its limit, and at 250 MiB it is refused there. It may borrow from the cap. */
const NEAR_THE_LIMIT = [15, 30, 55, 250].flatMap((mib) =>
  Object.entries(familiesOf(4_000, membersOf(Math.floor((mib * 1024 * 1024) / 4_000))))
    .filter(([name]) => /hashes|sets|lists|streams/.test(name))
    .map(([name, family]) => [name, mib, family] as const),
);

test.for(NEAR_THE_LIMIT)("long commands on %s of %i MiB", OPTIONS, async ([, , { fill, cases }]) => {
  const { ports, callAll, expectWithinBudget } = await startCappedCluster(NODES);
  const cached = randomBytes(30_000);
  for (const batch of upTo(40)) await callAll(upTo(128).map((at) => ["set", `${batch}:${at}`, cached]));
  let isFilled = false;
  for (const text of cases.filter((one) => !one.includes(DUMPED))) {
    const line = text.split(" ").map((word) => (word === "w" ? "k" : word));
    for (const [route, port] of Object.entries(ports)) {
      if (!isFilled) for (const batch of [() => [["del", "k", "to", "renamed"]], ...fill]) await callAll(batch());
      const reply = await startOfReply(port, line);
      expect.soft(reply, text).not.toMatch(/^-(?!.*memoryMib)/);
      await expectWithinBudget(`${text.slice(0, 60)}, ${route}: ${reply.slice(0, 27).split("\r")[0]}`, CAP_MIB);
      isFilled = reply.startsWith("-") || !/^\S+( \d+| delconsumer)* w\b|streams w/.test(text);
    }
  }
});

/** These placeholders of a syntax stand for any bytes. */
const ANY_BYTES = /^(value|serialized-value|member|element|field|item|pivot|data|group|consumer|script|message)$/;

test("every command that takes any bytes, with a large argument from several clients", OPTIONS, async () => {
  const { ports, expectWithinBudget } = await startCappedCluster(NODES);
  // This is a valid JSON text too.
  const large = `"${randomBytes(ARGUMENT_BYTES / 2).toString("hex")}"`;
  const forms = allCommands
    .flatMap((spec) => spec.subcommands ?? spec)
    .filter(({ flags }) => !flags.includes("admin") && !flags.includes("blocking"))
    .flatMap(({ syntax }) => formsOf(syntax).slice(0, 1))
    .filter((form) => form.some((word) => ANY_BYTES.test(word)));
  expect(forms.length).toBeGreaterThan(90);
  for (const form of forms) {
    const last = form.findLastIndex((word) => ANY_BYTES.test(word));
    const small = (word: string): string => ({ key: form[0], path: "$" })[word] ?? (/[a-z]/.test(word) ? "1" : word);
    const line = form.map((word, at) => (at === last ? large : small(word)));
    for (const [route, port] of Object.entries(ports)) {
      const replies = await Promise.all(upTo(CLIENTS).map(() => startOfReply(port, line)));
      expect.soft(replies, form[0]).not.toContain("-closed");
      await expectWithinBudget(`${form.join(" ")}, ${route}`);
    }
  }
});

test("40 concurrent SETs of 6 MiB stay within the budget on three nodes", OPTIONS, async () => {
  const { ports, expectWithinBudget } = await startCappedCluster(3);
  const value = randomBytes(6 * 1024 * 1024);
  for (const [route, port] of Object.entries(ports)) {
    const startMs = performance.now();
    const replies = await Promise.all(upTo(40).map((at) => startOfReply(port, ["set", `large:${at}`, value])));
    expect
      .soft(
        replies.filter((reply) => !reply.startsWith("+OK")),
        route,
      )
      .toEqual([]);
    await expectWithinBudget(
      `40 SETs, ${route}: ${replies.filter((reply) => reply.startsWith("+OK")).length} done in ${Math.round(performance.now() - startMs)} ms`,
    );
  }
});
