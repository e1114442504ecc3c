import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { getPriority, tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { EXPECTED_PROBES } from "@sherd/sim/verdicts";
import { expect, onTestFinished, test } from "vitest";
import { longSuites } from "./checkout.ts";
import { readOptions } from "./options.ts";
import { readRelease, releaseRound } from "./release.ts";
import { hasProblem, missedProbes, tableOf } from "./report.ts";
import { type Attempt, hasPassed, idOf, loadRound, planRound, type Round, saveRound, type Task } from "./round.ts";
import { runTasks, tasksOfPart } from "./schedule.ts";
import { Simulations } from "./simulations.ts";
import { resultOf } from "./vitest-run.ts";

const CATALOG = { suites: ["kills.timed", "backup"], regressions: [], bugs: ["no-sync"] };
const LATER = { firstSeed: 900, seeds: 1 };
const firstRound = () => planRound(undefined, CATALOG, { firstSeed: 100, seeds: 2 });
const attempt = (status: Attempt["status"], revision = "a"): Attempt => ({
  status,
  revision,
  reason: "why",
  seconds: 1,
});
const seed = (name: string, ...attempts: Attempt[]): Task => ({ kind: "seed", name, propertySeed: 1, attempts });
const pending = ({ tasks }: Round) => tasks.filter((task) => !hasPassed(task)).map(idOf);

function temporaryFile(name: string): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-soak-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return join(directory, name);
}

test("a saved round continues with its own seeds, and with the suites and bugs that exist now", () => {
  const round = firstRound();
  for (const task of round.tasks.slice(0, 4)) task.attempts.push(attempt("passed"));
  const path = temporaryFile("round.json");
  saveRound(path, round);
  const continued = planRound(loadRound(path), { suites: ["backup", "tls"], regressions: [], bugs: [] }, LATER);
  expect(pending(continued)).toEqual(["suite-tls", "seed-101"]);
});

test("a new round has fresh seeds, and keeps a seed that has failed", () => {
  const round = firstRound();
  for (const task of round.tasks) task.attempts.push(attempt(idOf(task) === "seed-101" ? "failed" : "passed"));
  const expected = ["suite-kills.timed", "suite-backup", "properties-900", "seed-900", "bug-no-sync", "seed-101"];
  expect(pending(planRound(round, CATALOG, LATER))).toEqual(expected);
});

test("the table has a command for each failure, and a pass on the same code does not clear one", () => {
  const tasks = [
    seed("101", attempt("failed")),
    seed("102", attempt("failed"), attempt("passed")),
    seed("103", attempt("failed"), attempt("passed", "b")),
    seed("104"),
  ];
  expect(tasks.map(hasProblem)).toEqual([true, true, false, false]);
  expect(tableOf(tasks)).toMatch(/simulator seeds +\| 2 of 4 passed, 1 not run yet/);
  expect(tableOf(tasks)).toMatch(/FAILED at a: why +\| `npm run sim -- --seed 101 .* --profile \S+`/);
  expect(tableOf(tasks)).toMatch(/seed-102 +\| FLAKY/);
});

test("a probe is missed once all simulations have run without reaching it", () => {
  const reaching = (probes: string[]) => seed("1", { ...attempt("passed"), probes });
  const [rare, others] = [EXPECTED_PROBES.slice(0, 1), reaching(EXPECTED_PROBES.slice(1))];
  expect(missedProbes([others, seed("2")])).toEqual([]);
  expect(missedProbes([others, reaching(rare)])).toEqual([]);
  expect(missedProbes([others, { ...seed("backup"), kind: "suite" }])).toEqual(rare);
  expect(tableOf([others])).toContain(`NEVER REACHED: ${rare[0]}`);
});

test("the parts of a release run every task once, and their probes count together", () => {
  const release = readRelease();
  const parts = [1, 2, 3].map((number) => {
    const round = releaseRound(release, CATALOG, []);
    const probes = EXPECTED_PROBES.slice(number - 1, number);
    for (const task of tasksOfPart(round.tasks, { number, count: 3 }))
      task.attempts.push({ ...attempt("passed"), probes });
    return round;
  });
  const merged = releaseRound(release, CATALOG, parts);
  expect(pending(merged)).toEqual([]);
  expect(parts.flatMap(({ tasks }) => tasks.filter(hasPassed))).toHaveLength(merged.tasks.length);
  expect(missedProbes(merged.tasks)).toEqual(EXPECTED_PROBES.slice(3));
  expect(pending(releaseRound(release, CATALOG, parts.slice(1)))).not.toEqual([]);
  expect(() => releaseRound(release, CATALOG, [firstRound()])).toThrow("is not the release's");
});

test("the manual suites exist, and the table names them when they are left out", () => {
  const { manualSuites } = readRelease();
  expect(longSuites()).toEqual(expect.arrayContaining(Object.keys(manualSuites)));
  expect(tableOf([], manualSuites)).toMatch(/suite-kubernetes +\| LEFT OUT/);
});

test.each(["--part=0/2", "--part=3/2", "--part=2", "--seeds=5"])("%s is refused for a release", (option) => {
  expect(() => readOptions(["--release", option])).toThrow(`${option.split("=")[0]} must be`);
});

test("a timed suite runs alone, and no task starts when the time is over", async () => {
  const started: [id: string, others: number][] = [];
  let running = 0;
  const run = async (task: Task) => {
    started.push([idOf(task), running]);
    running += 1;
    await setImmediate();
    running -= 1;
  };
  await runTasks(firstRound().tasks, { jobs: 2, run, isOver: () => false });
  expect(started).toHaveLength(6);
  expect(Math.max(...started.map(([, others]) => others))).toBe(3);
  expect(started.splice(0).at(-1)).toEqual(["suite-kills.timed", 0]);
  await runTasks(firstRound().tasks, { jobs: 2, run, isOver: () => started.length === 3 });
  expect(started).toHaveLength(3);
});

test.each([
  [0, "2 passed, 0 failed", "passed", ""],
  [0, "skipped: /a.test.ts > it works\n\n2 passed, 0 failed", "incomplete", "skipped it works"],
  [1, "FAILED test/long/a.test.ts > it works\n2 passed, 1 failed", "failed", "it works"],
  [1, "0 passed, 0 failed", "failed", "the run failed outside its tests"],
  [0, "", "failed", "the run failed outside its tests"],
])("a run with the exit code %i and the output %j has %s", (code, output, status, reason) => {
  expect(resultOf(code, output)).toEqual({ status, reason });
});

test("a worker that dies fails only its own task", async () => {
  const [program, log] = [temporaryFile("worker.mjs"), temporaryFile("log")];
  writeFileSync(
    program,
    'process.on("message", ({ name }) => name === "1" ? process.exit(7) : process.send({ report: name }))',
  );
  const simulations = new Simulations(program, getPriority());
  onTestFinished(() => simulations.close());
  expect(await simulations.run(seed("1"), log)).toEqual({
    status: "failed",
    reason: "the worker exited with 7",
    probes: [],
  });
  expect(await simulations.run(seed("2"), log)).toMatchObject({ status: "passed" });
  expect(readFileSync(log, "utf8")).toBe("2\n");
});

test("a failed search is reproduced from the seed at which the soak began it", () => {
  const task: Task = { ...seed("no-sync", { ...attempt("failed"), firstSeed: 17 }), kind: "bug" };
  expect(tableOf([task])).toContain("`npm run sim -- --search no-sync --seed 17`");
});

test.each(["--minutes=soon", "--minutes=", "--seeds=0", "--jobs=1.5", "--part=1/2", "--merge"])(
  "%s is refused",
  (option) => {
    expect(() => readOptions([option])).toThrow(`${option.split("=")[0]} must be`);
  },
);
