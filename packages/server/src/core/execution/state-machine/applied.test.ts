import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { index, replicaId, term } from "../../base/index.ts";
import { AppliedState, encodeApplied } from "./applied.ts";

const golden = fileURLToPath(new URL("golden/applied.hex", import.meta.url));
const confState = {
  voters: [replicaId(1), replicaId(2)],
  learners: [replicaId(3)],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

test("the applied position is encoded as in the golden file, between entries and within one", () => {
  const rows = [0, 300].map((done) => encodeApplied(index(7), term(2), 1_700_000_000_123, confState, done));
  const hex = rows.map((row) => `${Buffer.from(row).toString("hex")}\n`).join("");
  if (process.env["UPDATE_GOLDEN"] === "1") writeFileSync(golden, hex);
  expect(hex).toBe(readFileSync(golden, "utf8"));
  expect(rows.map((row) => new AppliedState(row))).toMatchObject([
    { index: 7, term: 2, commandsApplied: 0, confState },
    { index: 7, term: 2, commandsApplied: 300, confState },
  ]);
});

test("completing an entry resets the count of its applied commands", () => {
  const state = new AppliedState(encodeApplied(index(7), term(2), 5, confState));
  state.commandDone(9);
  expect(state).toMatchObject({ index: 7, commandsApplied: 1, logTimeMs: 9 });
  state.advance(index(8), term(2));
  expect(state).toMatchObject({ index: 8, commandsApplied: 0 });
});
