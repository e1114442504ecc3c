import { acknowledgeMismatches } from "sherd/core/replication/cluster";
import { namedSituation } from "../harness.ts";
import type { SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import { suspendHistories } from "../without-histories.ts";
import type { World } from "../world/index.ts";
import { expectEqual, MismatchRun, replicaOn } from "./run.ts";

export const MISMATCH = "mismatch";

interface Situation {
  readonly what: string;
  readonly nodes?: number;
  /** The cluster begins without the histories of its logs. */
  readonly lacksHistories?: true;
  readonly play: (run: MismatchRun, resumeHistories: () => void) => void;
}

/** A seed selects the situation whose position is its remainder. */
export const MISMATCH_SITUATIONS: readonly Situation[] = [
  { what: "a follower that has computed 26 is rebuilt", play: (run) => wrongSum(run, run.followers[0]) },
  { what: "a leader that has computed 26 is rebuilt", play: (run) => wrongSum(run, run.leader) },
  { what: "three different values stay as they are", play: threeValues },
  { what: "two against one are no majority of five", nodes: 5, play: twoOfFive },
  { what: "a replica that is down is not checked", play: absentReplica },
  { what: "a check continues after all nodes have restarted", play: interruptedCheck },
  { what: "a wrong page is traced to its key", play: wrongPage },
  { what: "a key that one replica lacks is named", play: missingKey },
  { what: "a crash during the repair does not prevent it", play: crashDuringRepair },
  { what: "a difference that is overwritten is reported, and nothing is rebuilt", play: overwritten },
  { what: "a wrong checksum is repaired, unless most replicas have one", play: wrongChecksums },
  {
    what: "a partial history prevents a rebuild until a check has passed",
    lacksHistories: true,
    play: partialHistory,
  },
];

/** Returns the number of operations. */
export function playMismatch(world: World, options: DriverOptions): number {
  const {
    nodes = 3,
    lacksHistories,
    play,
  } = namedSituation(options, MISMATCH_SITUATIONS, ({ what }) => what) ??
  (MISMATCH_SITUATIONS[Number(options.seed % BigInt(MISMATCH_SITUATIONS.length))] as Situation);
  const resumeHistories = lacksHistories ? suspendHistories() : () => {};
  try {
    const run = new MismatchRun(world, options, nodes);
    play(run, resumeHistories);
    return run.operations;
  } finally {
    resumeHistories();
  }
}

const SUM = 'key "sum" in database 0';
const idsOf = (run: MismatchRun): unknown[] => run.hosts.map((host) => replicaOn(host)?.serves && replicaOn(host)?.id);

function add25(run: MismatchRun, wrong: SimHost): void {
  run.mistakes.set(wrong.name, "26");
  run.send("incrby", "sum", "25");
}

function expectListed(run: MismatchRun, outcome: string, hosts: readonly SimHost[], rows: readonly string[]): void {
  const listed = run.mismatches.map((one) => [one.outcome, one.nodes, one.rows]);
  expectEqual("the mismatch is listed", listed, [[outcome, hosts.map(({ name }) => name).sort(), rows]]);
}

function expectRepaired(run: MismatchRun, ...read: readonly string[]): void {
  run.awaitHealthy();
  expectEqual(
    "the majority's value prevails",
    run.readEach(...read),
    run.hosts.map(() => "25"),
  );
}

/** The first difference has been seen, and the recheck is just being proposed. */
function awaitDifference(run: MismatchRun): void {
  run.waitUntil(
    "a difference is found",
    () => run.hosts.some(({ node }) => node?.components.comparison.counts.differences),
    { pollMs: 1 },
  );
}

function wrongSum(run: MismatchRun, wrong: SimHost): void {
  add25(run, wrong);
  run.setInterval(3_600);
  run.waitUntil("the minority stops serving", () => replicaOn(wrong)?.serves !== true);
  expectRepaired(run, "get", "sum");
  const saved = run.hosts.map((host) => run.savedValues(host));
  expectEqual(
    "the rows are saved",
    saved,
    run.hosts.map((host) => [host === wrong ? "26" : "25"]),
  );
  run.restart(...run.hosts);
  run.awaitHealthy();
  expectEqual("the next check is complete", run.verify().missed, []);
  expectListed(run, "rebuilt", [wrong], [SUM]);
  const acknowledge = acknowledgeMismatches(run.mismatches.map(({ id }) => id));
  run.ask((node, complete) => node.changeComparison(acknowledge, complete));
  // A follower of the meta group has the new map at once, but applies its entry only after the next heartbeat.
  const problems = run.leader.node?.status().problems.filter(({ kind }) => kind !== "behind");
  expectEqual("an acknowledged mismatch is gone", problems, []);
  run.awaitHealthy();
}

function expectUndecided(run: MismatchRun): void {
  const before = [idsOf(run), run.readEach("get", "sum")];
  run.verify();
  run.verify();
  expectEqual("nothing changes without a majority", [idsOf(run), run.readEach("get", "sum")], before);
  expectListed(
    run,
    "undecided",
    run.hosts.filter(({ node }) => node),
    [SUM],
  );
}

function threeValues(run: MismatchRun): void {
  run.mistakes.set(run.followers[0].name, "27");
  add25(run, run.leader);
  expectUndecided(run);
}

function twoOfFive(run: MismatchRun): void {
  const [wrong, , ...absent] = run.followers;
  run.mistakes.set(wrong.name, "26");
  add25(run, run.leader);
  for (const host of absent) host.process?.crash("power");
  run.runFor(3_000);
  expectUndecided(run);
  for (const host of absent) host.start();
  run.awaitHealthy();
  run.verify();
  expectRepaired(run, "get", "sum");
}

function absentReplica(run: MismatchRun): void {
  const [absent] = run.followers;
  const id = replicaOn(absent)?.id;
  absent.process?.crash("power");
  run.runFor(3_000);
  const { missed, completeAtMs } = run.verify();
  expectEqual("a missing answer is not taken for equal", [missed, completeAtMs, run.mismatches], [[id], 0, []]);
  absent.start();
  run.awaitHealthy();
  expectEqual("the next check is complete", run.verify().completeAtMs > 0, true);
}

function interruptedCheck(run: MismatchRun): void {
  run.setInterval(3_600);
  run.waitUntil("a check makes progress", () => run.progress.rows > 32);
  const { rows } = run.progress;
  // The progress must come from the rows, not from a replay of the log.
  run.flush();
  run.restart(...run.hosts);
  run.waitUntil("a check ends", () => {
    expectEqual("a check does not start again", run.progress.rows >= rows, true);
    return run.progress.endedAtMs > 0;
  });
  const ended = run.progress;
  run.runFor(5_000);
  expectEqual("the next check waits for the interval", run.progress, ended);
}

function wrongPage(run: MismatchRun): void {
  const wrong = run.random.pick(run.hosts);
  run.send("hset", "large", ...Array.from({ length: 300 }, (_, at) => [`field${at}`, "x".repeat(100)]).flat());
  run.mistakes.set(wrong.name, "26");
  run.send("hincrby", "large", "sum", "25");
  run.verify();
  expectListed(run, "rebuilt", [wrong], ['key "large" in database 0']);
  expectRepaired(run, "hget", "large", "sum");
}

function missingKey(run: MismatchRun): void {
  run.mistakes.set(run.random.pick(run.followers).name, "no number");
  run.send("incrby", "sum", "25");
  run.verify();
  expectEqual("the key is named", run.mismatches[0]?.rows[0], SUM);
  expectRepaired(run, "get", "sum");
}

function crashDuringRepair(run: MismatchRun): void {
  const wrong = run.random.pick(run.hosts);
  const id = replicaOn(wrong)?.id;
  add25(run, wrong);
  run.setInterval(1);
  awaitDifference(run);
  run.runFor(run.random.between(0, 60));
  run.restart(...run.random.pick([[run.leader], [wrong], [run.random.pick(run.hosts)], run.hosts]));
  run.waitUntil("the minority is replaced", () => (replicaOn(wrong)?.id ?? id) !== id);
  expectRepaired(run, "get", "sum");
  expectEqual("the rebuild is listed", run.mismatches.at(-1)?.nodes, [wrong.name]);
}

function overwritten(run: MismatchRun): void {
  const [wrong] = run.followers;
  const ids = idsOf(run);
  // This key is in slot 0, and so in the first range.
  const key = "3560";
  run.mistakes.set(wrong.name, "26");
  run.send("incrby", key, "25");
  const replica = replicaOn(run.leader);
  const applied = replica?.applied;
  const { node, process } = run.leader;
  process?.run(() => node?.changeSettings({ replicaCheckInterval: 3_600 }, () => {}));
  run.waitUntil("a range is pinned", () => replica?.applied !== applied, { pollMs: 0.2 });
  run.send("set", key, "new");
  run.waitUntil("a check ends", () => run.progress.completeAtMs > 0);
  expectListed(run, "transient", [wrong], []);
  expectEqual("only a confirmed difference is repaired", idsOf(run), ids);
}

function wrongChecksums(run: MismatchRun): void {
  const flipOn = (hosts: readonly SimHost[]): void => {
    for (const { name } of hosts) run.flipsBit.add(name);
    run.send("set", "flipped", "25");
    run.verify();
  };
  const wrong = run.random.pick(run.hosts);
  flipOn([wrong]);
  expectListed(run, "rebuilt", [wrong], ['key "flipped" in database 0']);
  expectRepaired(run, "get", "flipped");
  const ids = idsOf(run);
  flipOn(run.hosts);
  expectEqual("nothing changes without a majority", [idsOf(run), run.mismatches[1]?.outcome], [ids, "undecided"]);
}

function partialHistory(run: MismatchRun, resumeHistories: () => void): void {
  const restartFromRows = (): void => {
    run.flush();
    run.restart(...run.hosts);
    run.awaitHealthy();
  };
  restartFromRows();
  resumeHistories();
  const [wrong] = run.followers;
  const ids = idsOf(run);
  add25(run, wrong);
  // A check that misses a replica does not pass, and neither does one that finds a difference.
  run.runFor(500);
  wrong.process?.crash("power");
  run.runFor(3_000);
  run.verify();
  wrong.start();
  run.awaitHealthy();
  run.verify();
  run.verify();
  expectEqual("a partial history prevents a rebuild", idsOf(run), ids);
  expectListed(run, "undecided", [wrong], [SUM]);
  run.send("del", "sum");
  run.verify();
  restartFromRows();
  add25(run, wrong);
  run.verify();
  expectEqual("a check that has passed allows a rebuild", run.mismatches.at(-1)?.outcome, "rebuilt");
  expectRepaired(run, "get", "sum");
}
