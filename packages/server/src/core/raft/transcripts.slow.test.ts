import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { runTranscript } from "./testing/transcript.ts";

/** `UPDATE_TRANSCRIPTS=1` rewrites the expected output. Review the diff before you commit it. */
const updating = process.env["UPDATE_TRANSCRIPTS"] === "1";
const folder = new URL("./transcripts/", import.meta.url);

for (const name of readdirSync(folder)) {
  test(`transcript ${name}`, () => {
    const file = new URL(name, folder);
    const expected = readFileSync(file, "utf8");
    const { actual } = runTranscript(expected);
    if (updating) writeFileSync(file, actual);
    else expect(actual).toBe(expected);
    expect(runTranscript(expected, { externalPayloadBytesMin: 1 }).actual, "with all data kept outside").toBe(actual);
  });
}

test("a repeated old append shows a split only if it keeps arriving for several election timeouts", () => {
  const start = "bootstrap 1 2 3\nquietly campaign 1\nquietly propose 1 apple\nquietly tick 1 2\n";
  const append = "forge 1->2 Append term=2 index=1 logTerm=1 commit=2\n";
  const outputOf = (step: string): string => runTranscript(`${start}${step.repeat(120)}----\nok\n`).actual;
  expect(outputOf(append).includes("has diverged")).toBe(false);
  expect(outputOf(`${append}tick 2 1\n`)).toContain("has diverged");
});

test.each(["1->2 Append term=2 index=1 logTerm=1 commit=2", "3->2 Append term=3 index=2 logTerm=3 commit=1"])(
  "%s shows no split, however often it is repeated, if the other members may have deposed its sender",
  (append) => {
    const start = "quietly campaign 1\nquietly propose 1 apple\nquietly tick 1 2\n";
    const steps = `forge ${append}\ntick 2 1\n`.repeat(200);
    const diverges = (members: string): boolean =>
      runTranscript(`bootstrap ${members}\n${start}${steps}----\nok\n`).actual.includes("has diverged");
    expect([diverges("1 2 3"), diverges("1 2 3 4 5")]).toEqual([true, false]);
  },
);
