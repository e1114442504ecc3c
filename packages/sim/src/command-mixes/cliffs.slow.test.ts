/**
 * No ordinary command makes a shared connection slow. A tenth of a connection's operations are one command in its small
 * form, and the rest read or renew sessions. That load may wait for at most twice as many round trips and syncs as the
 * plain one. Every command in the command table needs a case in `testing/cases.ts`, or an exemption.
 */

import { allCommands, type CommandSpec } from "sherd/core/execution/commands";
import { beforeAll, expect, test } from "vitest";
import { ZONE_TIMING } from "../testing/zone-scenario.ts";
import { CASES, type Case } from "./testing/cases.ts";
import { type Exemption, NEED_NO_CASE, SLOW, SLOW_DIRECTLY } from "./testing/exemptions.ts";
import { SharedConnections } from "./testing/shared-connection.ts";

const SLOWDOWN_MAX = 2;
/** The plain load has bounds too, because it would otherwise hide every slowdown by being slow itself. */
const LAYOUTS = [
  { shards: 1, route: "directly", plainWaitsMax: 6 },
  { shards: 1, route: "through the proxy", plainWaitsMax: 6 },
  { shards: 5, route: "directly", plainWaitsMax: 30 },
  { shards: 5, route: "through the proxy", plainWaitsMax: 20 },
] as const;

const SPECS: readonly CommandSpec[] = allCommands.flatMap((spec) => spec.subcommands ?? [spec]);

const isNamed = ({ name }: CommandSpec, word: string): boolean => name === word || name.startsWith(`${word}|`);

const covers = ({ of }: Exemption, spec: CommandSpec): boolean =>
  typeof of === "string" ? of.split(/\s+/).some((word) => isNamed(spec, word)) : of(spec);

const specsOf = ({ commands }: Case): CommandSpec[] =>
  SPECS.filter(({ name }) => commands.some((words) => `${words.join("|").toLowerCase()}|`.startsWith(`${name}|`)));

const MEASURED: ReadonlySet<CommandSpec> = new Set(CASES.flatMap(specsOf));

test("every command has either a case or a reason to need none", () => {
  const wrong = SPECS.filter((spec) => MEASURED.has(spec) === NEED_NO_CASE.some((one) => covers(one, spec)));
  expect(wrong.map(({ name }) => name)).toEqual([]);
});

test("every exemption applies to a command", () => {
  const unused = (exemptions: readonly Exemption[], specs: readonly CommandSpec[]): string[] =>
    exemptions.flatMap(({ reason, of }) => {
      if (typeof of !== "string") return specs.some(of) ? [] : [reason];
      return of.split(/\s+/).filter((word) => !specs.some((spec) => isNamed(spec, word)));
    });
  expect([...unused(NEED_NO_CASE, SPECS), ...unused(SLOW, [...MEASURED])]).toEqual([]);
  expect(CASES.map(({ text }) => text)).toEqual(expect.arrayContaining(Object.keys(SLOW_DIRECTLY)));
});

const clusters = new Map<number, SharedConnections>();
let plainWaits: number[] = [];

const waitsOf = (mixed?: Case): number[] =>
  LAYOUTS.map(({ shards, route }) => clusters.get(shards)!.countWaits(route, mixed));

beforeAll(() => {
  const undo = ZONE_TIMING.patch!();
  for (const { shards } of LAYOUTS) if (!clusters.has(shards)) clusters.set(shards, new SharedConnections(shards));
  // The first load opens the proxy's sessions and lanes.
  waitsOf();
  plainWaits = waitsOf();
  return () => {
    clusters.clear();
    undo();
  };
});

test("the plain load waits for few round trips and syncs", () => {
  for (const [at, { plainWaitsMax }] of LAYOUTS.entries()) expect(plainWaits[at]).toBeLessThan(plainWaitsMax);
});

test.each(CASES.map((mixed) => [mixed.text, mixed] as const))("%s", (_, mixed) => {
  const slow = waitsOf(mixed).flatMap((waits, at) => {
    const { shards, route } = LAYOUTS[at]!;
    const text = `${waits.toFixed(0)} waits instead of ${plainWaits[at]!.toFixed(0)} ${route}, with ${shards} shards`;
    return waits > SLOWDOWN_MAX * plainWaits[at]! ? [text] : [];
  });
  if (mixed.text in SLOW_DIRECTLY) return expect(slow).toEqual(Array(2).fill(expect.stringContaining("directly")));
  const exemption = SLOW.find((one) => specsOf(mixed).some((spec) => covers(one, spec)));
  if (exemption === undefined) expect(slow).toEqual([]);
  else expect(slow, `This exemption is no longer needed: ${exemption.reason}`).not.toEqual([]);
});
