/** Every command in the command table needs a case in `examples/cases.ts`, or an exemption. The suite `command-mixes` runs them. */

import type { CommandSpec } from "sherd/core/execution/commands";
import { expect, test } from "vitest";
import { CASES } from "../examples/cases.ts";
import { type Exemption, NEED_NO_CASE, SLOW, SLOW_DIRECTLY } from "../examples/exemptions.ts";
import { covers, isNamed, SPECS, specsOf } from "../examples/specs.ts";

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
