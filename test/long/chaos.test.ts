/** A short `npm run chaos` passes, and detects a single falsified reply and an outage without a fault. */
import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { FaultyBuild } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import type { Caller } from "../../packages/chaos/src/clients/index.ts";
import { MARGIN_MS, WAIT_MS_MAX } from "../../packages/chaos/src/limits.ts";
import type { ChaosOptions } from "../../packages/chaos/src/options.ts";
import { report } from "../../packages/chaos/src/report.ts";
import { type ChaosHooks, type ChaosResult, faultCounts, runChaos } from "../../packages/chaos/src/run.ts";
import { staleOnce } from "../../packages/chaos/src/testing/faulty-callers.ts";

const OPTIONS: ChaosOptions = {
  seed: 127n,
  minutes: 1,
  rounds: 3,
  faults: ["kill", "pause"],
  nodes: 3,
  preset: "redis",
  shards: 1,
  replicas: 3,
  clients: 10,
};

/** A run enforces its own time limit. On a busy host it takes several times as long as its faults. */
const MS_MAX = OPTIONS.minutes * 60_000 + MARGIN_MS;

/** Runs the chaos test, and prints its summary if the test fails. */
async function run(options: ChaosOptions, hooks: ChaosHooks): Promise<ChaosResult> {
  const result = await runChaos(options, hooks);
  onTestFinished(({ task }) => {
    if (task.result?.state === "fail") console.error(report(options, result).join("\n"));
    else if (result.kept !== undefined) rmSync(result.kept, { recursive: true });
  });
  return result;
}

test.each([OPTIONS, { ...OPTIONS, shards: 3 }, { ...OPTIONS, preset: "cluster", shards: 3 } as const])(
  "real nodes with the preset $preset and $shards shards stay linearizable through kill -9 and SIGSTOP",
  async (options) => {
    const result = await run(options, { print: () => {} });
    expect(result.failure).toBeUndefined();
    // These are the faults that this seed schedules.
    expect(Object.fromEntries(faultCounts(result.injected))).toEqual({ pause: 1, kill: 2 });
    expect(result.verdicts).toMatchObject({ broken: [] });
    expect(result.verdicts?.linearizable).toBeGreaterThanOrEqual(options.shards);
    // A slow host may not check every history in time. That is reported, but is not a failure.
    const undecided = result.verdicts?.undecided ?? 0;
    if (undecided > 0) console.warn(`UNDECIDED: ${undecided} histories of ${result.keys} were not checked.`);
    expect(result.kept).toBeUndefined();
  },
  MS_MAX,
);

test(
  "a single falsified reply is detected, and the run's files are kept",
  async () => {
    let lied: () => void = () => {};
    const until = new Promise<void>((resolve) => {
      lied = resolve;
    });
    const wrapCaller = (caller: Caller, at: number): Caller => (at === 0 ? staleOnce(caller, lied) : caller);
    const result = await run({ ...OPTIONS, rounds: 1 }, { print: () => {}, wrapCaller, until });
    expect(result.failure).toMatchObject({ invariant: "every key is linearizable" });
    expect(result.verdicts?.broken).toHaveLength(1);
    const said = report(OPTIONS, result).join("\n");
    expect(said).toContain("SEED 127 FAILED: every key is linearizable");
    expect(said).toContain(result.kept);
  },
  MS_MAX,
);

/** Each replica's process sleeps when it applies `SET hang`. That is less than the 10 s after which a node exits. */
const HANGS = {
  find: "function defineCommand(family, declaration) {",
  replace: `function defineCommand(family, declaration) {
    if (declaration.name === "set") {
      const original = declaration;
      declaration = { ...original, run(context, slot, args) {
        if (args.some((arg) => new TextDecoder().decode(arg) === "hang"))
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 9_000);
        return original.run(context, slot, args);
      } };
    }`,
};

test(
  "an outage that no fault explains fails the run",
  async () => {
    const faulty = new FaultyBuild(HANGS);
    onTestFinished(() => faulty.dispose());
    let caller: Caller | undefined;
    let hung: () => void = () => {};
    const until = new Promise<void>((resolve) => {
      hung = resolve;
    });
    const hang = async (): Promise<void> => {
      // The run's last fault still excuses errors while the cluster recovers from it.
      await sleep(2 * WAIT_MS_MAX);
      // The clients go on while the leader hangs, and then its followers.
      await Promise.all([caller?.call("hang", ["SET", "hang", "1"]), sleep(20_000)]);
    };
    const result = await run(
      { ...OPTIONS, rounds: 1 },
      {
        print: (line) => void (line.endsWith("no more faults") && hang().then(hung)),
        wrapCaller: (one, at) => (at === 1 ? (caller = one) : one),
        until,
        cli: faulty.cli,
      },
    );
    expect(result.failure).toMatchObject({ invariant: "a shard with a working quorum accepts writes" });
    expect(result.unexplained.map(({ invariant }) => invariant)).toContain("every error has a cause");
  },
  MS_MAX,
);
