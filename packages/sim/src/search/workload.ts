import { hashSlotOf, latin1Bytes, type Slot } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { Task } from "sherd/core/execution/indexing";
import { readSearchReply, SEARCH_REQUEST_CODEC } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import type { Replica } from "sherd/core/replication/replica";
import { type Argv, Failure, type Seen, showReply } from "../checkers/model/index.ts";
import { indexProgressOf } from "../evidence/index.ts";
import { outcomeOf } from "../excuses/index.ts";
import type { SimHost, SimProcess } from "../node/index.ts";
import type { Stage, Workload } from "../stage.ts";
import type { Program, Received } from "../transactions/index.ts";
import type { WorkloadNames } from "../workload/index.ts";
import { slotOf } from "../workload/index.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { IndexDamage } from "./damage.ts";
import { drawFeatures, type Features } from "./features.ts";
import { type Answer, type IndexChange, SearchHistory, type Span } from "./history.ts";
import { ALIAS, alterCommand, createCommand, furtherFieldsOf, INDEXES, type IndexName } from "./indexes.ts";
import { leakOf } from "./leaks.ts";
import { Oracle } from "./oracle.ts";
import { type Search, searchCommand, searchForAll } from "./queries.ts";
import { type Asked, pageOf, showCommand } from "./replies.ts";
import { drawRequest } from "./summaries.ts";
import { HASH_TAGS, KEY_PREFIX, PATIENCE_MS, spanOf, Writer } from "./writer.ts";

/** As the only workload, it runs under faults for this long per step, up to the maximum. */
const MS_PER_STEP = 8;
const ALONE_MS_MAX = 12_000;
const LIVENESS_MS = 30_000;
const POLL_MS = 400;
const NAMES = Object.keys(INDEXES) as IndexName[];
const PREFIXES = [[KEY_PREFIX], [KEY_PREFIX], [`${KEY_PREFIX}a:`], [`${KEY_PREFIX}a:`, `${KEY_PREFIX}b:`]] as const;
/** These commands would disturb other workloads. */
const WIPES: readonly Argv[] = [["flushall"], ["flushdb"], ["swapdb", "0", "1"], ["swapdb", "0", "1"]];

function missingIn(error: string): Answer | undefined {
  if (/no such index$|^-Unknown Index name$/.test(error)) return "no index";
  return /^-Unknown field.* near @?m\b/.test(error) ? "no field" : undefined;
}

/** Writers, searchers, and an operator who creates and drops indexes. All use database 0. */
export class SearchWorkload implements Workload {
  readonly favouriteSlot: Slot = slotOf(HASH_TAGS[0] as string);
  readonly close: () => void;
  readonly history: SearchHistory = new SearchHistory();
  readonly #stage: Stage;
  readonly #world: World;
  readonly #random: Random;
  readonly #features: Features;
  readonly #oracle: Oracle;
  readonly #damage: IndexDamage;
  readonly #isAlone: boolean;
  readonly #runners: ProgramRunner[] = [];
  #isStopped = false;

  constructor(stage: Stage, workloads: WorkloadNames | undefined) {
    const { world, hosts, profile } = stage;
    this.#stage = stage;
    this.#world = world;
    this.#random = world.random.stream("search");
    this.#features = drawFeatures(world.random.stream("search features"), workloads);
    this.#isAlone = profile.search === "alone";
    const slots = new Set(HASH_TAGS.map(slotOf));
    const isChecked = (slot: Slot, key?: string): boolean => key?.startsWith(KEY_PREFIX) ?? slots.has(hashSlotOf(slot));
    const damages = world.random.stream("index damage");
    this.#damage = new IndexDamage(damages.chance(0.3) ? hosts : [], damages);
    this.#oracle = new Oracle(world, hosts, isChecked, (host) => host.mayHaveLostData || this.#damage.hasHit(host));
    const delayProbability = this.#random.pick([0, 0.03, 0.2, 0.7]);
    for (const host of hosts) host.onNode.push((node, process) => this.#delayTasks(node, process, delayProbability));
    this.close = this.#oracle.observe();
  }

  get hasDoneEnough(): boolean {
    return !this.#isAlone || this.#world.nowMs >= Math.min(this.#stage.steps * MS_PER_STEP, ALONE_MS_MAX);
  }

  /** Delays some time slices of indexes and searches, as other work would, so that entries are applied between them. */
  #delayTasks(node: Node, process: SimProcess, probability: number): void {
    const { admission } = node;
    const enqueue = admission.enqueue.bind(admission);
    admission.enqueue = (...args) => {
      if (!(args[0] instanceof Task) || this.#isStopped || !this.#random.chance(probability)) return enqueue(...args);
      this.#world.after(2 ** this.#random.between(0, 6), () => process.run(() => enqueue(...args)));
    };
  }

  start(): void {
    const [random, world] = [this.#random, this.#world];
    const slowdown = this.#isAlone ? 1 : 3;
    const isEvictable = this.#stage.profile.eviction;
    const furtherFields = furtherFieldsOf(this.#features);
    const { isBusy } = this.#features;
    const draw = (choices: readonly number[], ifBusy: number): number => (isBusy ? ifBusy : random.pick(choices));
    const searchProbability = draw([0.05, 0.3], 0.3);
    const paddedShare = isBusy ? 0.8 : 0.2;
    const writers = [
      { name: "w", keys: draw([20, 120], 20) / (isEvictable ? 4 : 1), pipelineMax: 12, thinkMs: 200 },
      { name: "hot", keys: 4, pipelineMax: 3, thinkMs: draw([10, 100], 10) },
    ];
    for (const { name, thinkMs, ...habits } of writers) {
      const writer = new Writer(name, world, this.history, { ...habits, isEvictable, furtherFields, paddedShare });
      const search = (): Program<unknown> => this.#search(drawRequest(random, this.#features, false));
      this.#repeat(name, slowdown * thinkMs, function* () {
        yield* writer.next();
        if (random.chance(searchProbability)) yield* search();
      });
    }
    this.#repeat("searcher", slowdown * draw([100, 1_000], 100), () => this.#searchOrLeave());
    const operate = (): void => this.#repeat("operator", 400, () => this.#operate());
    world.after(draw([0, 2_000], 0), operate);
    if (isBusy || random.chance(0.6)) this.#keepSearchingReplicas(slowdown * 300);
  }

  #runnerOf(name: string, next: () => Program, hosts?: readonly SimHost[]): ProgramRunner {
    const client = { name: `search ${name}`, setup: [["select", "0"]], next };
    const stage = this.#stage;
    return new ProgramRunner(this.#world, client, () => hosts ?? (this.#isStopped ? stage.intactHosts() : stage.hosts));
  }

  #repeat(name: string, thinkMsMax: number, next: () => Program): void {
    const runner = this.#runnerOf(name, next);
    const repeat = (): void => {
      if (this.#isAlone) this.#stage.cluster.recorder.countUnrecorded(1);
      this.#world.after(runner.random.between(0, thinkMsMax), () => this.#isStopped || runner.run(repeat));
    };
    repeat();
    this.#runners.push(runner);
  }

  *#searchOrLeave(): Program {
    const search = drawRequest(this.#random, this.#features, true);
    yield* this.#search(search, this.#random.chance(0.1) ? this.#random.between(0, 30) : undefined);
  }

  /** Returns the reply, if one has arrived. */
  *#search(search: Search, patienceMs: number = PATIENCE_MS): Program<Seen | undefined> {
    const [asked, began] = [this.#oracle.ask(search, true), this.#world.moment()];
    const received = yield* send(asked, patienceMs);
    if (received === undefined) return undefined;
    const { reply, moment: ended } = received;
    const error = reply instanceof Failure ? showReply(reply) : undefined;
    const answer = error === undefined ? pageOf(asked, reply as Seen[]) : missingIn(error);
    const what = typeof answer === "string" ? answer : (error?.slice(0, 40) ?? `${asked.command[0]} checked`);
    this.#world.coverage.count(`search: ${what}`);
    if (answer !== undefined) this.history.searches.push({ asked, answer, began, ended });
    else if (outcomeOf((reply as Failure).error, ["faults", "search"]) !== "refused")
      throw new Violation("only expected errors are returned", `${showCommand(asked)}: ${error}`);
    return reply;
  }

  *#send(command: Argv): Program<Span | undefined> {
    const began = this.#world.moment();
    const received = yield { commands: [command], patienceMs: PATIENCE_MS };
    const reply = showReply(received?.[0]?.reply ?? null);
    if (!reply.includes("already exists")) this.#world.trace.event(`search operator: ${command.join(" ")}: ${reply}`);
    return received && spanOf(began, 1, received);
  }

  *#change(change: IndexChange, command: Argv): Program<Span | undefined> {
    const span = yield* this.#send(command);
    if (span !== undefined) this.history.changes.push({ ...span, ...change });
    return span;
  }

  *#create(index: IndexName, prefixes: readonly string[]): Program {
    yield* this.#change({ kind: "create", index }, createCommand(index, prefixes, this.#features));
  }

  *#drop(index: IndexName, deletesDocuments = false): Program {
    const command = ["ft.dropindex", index, ...(deletesDocuments ? ["dd"] : [])];
    const span = yield* this.#change({ kind: "drop", index }, command);
    if (span !== undefined && deletesDocuments) this.history.wipes.push(span);
  }

  *#amend(): Program {
    const [random, { alterations, aliases }] = [this.#random, this.#features];
    if (alterations && random.chance(0.3)) {
      const index = random.pick(NAMES);
      yield* this.#change({ kind: "alter", index }, alterCommand(index));
    }
    if (!aliases || random.chance(0.4)) return;
    const index = random.pick(NAMES);
    if (random.chance(0.1)) yield* this.#change({ kind: "unalias", index }, ["ft.aliasdel", ALIAS]);
    else
      yield* this.#change({ kind: "alias", index }, [
        random.chance(0.2) ? "ft.aliasadd" : "ft.aliasupdate",
        ALIAS,
        index,
      ]);
  }

  /** Most of the time, all indexes exist already. */
  *#operate(): Program {
    const random = this.#random;
    const choice = random.fraction();
    if (choice < 0.12) yield* this.#drop(random.pick(NAMES), random.chance(0.1));
    else if (choice < 0.16 && this.#isAlone) {
      const span = yield* this.#send(random.pick(WIPES));
      if (span !== undefined) this.history.wipes.push(span);
    } else if (choice < 0.22 && this.#isAlone)
      yield* this.#send(["sherd.expiry", random.pick(["suspend", "resume", "resume"]), "0"]);
    // Other workloads' hashes would be in an index of all keys.
    for (const index of NAMES)
      yield* this.#create(index, this.#isAlone && random.chance(0.15) ? [""] : random.pick(PREFIXES));
    yield* this.#amend();
  }

  /** Clients reach only the leaders' indexes. */
  #keepSearchingReplicas(pauseMsMax: number): void {
    if (this.#isStopped) return;
    const random = this.#random;
    this.#world.after(random.between(0, pauseMsMax), () => this.#keepSearchingReplicas(pauseMsMax));
    const host = random.pick(this.#stage.hosts);
    const replicas = searchableOn(host);
    if (replicas.length === 0) return;
    const replica = random.pick(replicas);
    // Only the client's node runs an aggregation.
    const search = drawRequest(random, { ...this.#features, aggregations: false }, true);
    this.#searchReplica(host, replica, search, () => undefined);
  }

  /** The oracle checks the result. */
  #searchReplica({ node, process }: SimHost, replica: Replica, search: Search, done: (reply: Reply) => void): void {
    const args = searchCommand(search, this.#oracle.ask(search, false).id).slice(1);
    const tagsOf = search.summary === "tags" ? "t" : undefined;
    const request = SEARCH_REQUEST_CODEC.encode({ id: args.join(), contentFrom: 0, contentTo: search.count, tagsOf });
    const poll = (): void =>
      replica.indexes?.searches.poll([request, ...args.map(latin1Bytes)], 0, ({ reply }) => {
        const result = readSearchReply(reply);
        if (result === undefined || "slots" in result) done(reply);
        else this.#world.after(0, () => process?.run(poll));
      });
    if (node !== undefined) process?.run(poll);
  }

  stop(): void {
    this.#isStopped = true;
    this.#damage.isOver = true;
  }

  finish(): void {
    awaitRunners(this.#world, this.#runners);
    const hosts = this.#stage.intactHosts();
    for (const index of ["h", "j"] as const) {
      for (const host of hosts) this.#until("searches succeed after the faults", () => this.#problemAt(host, index));
      this.#run(hosts, () => this.#search(searchForAll(index, "v")));
      for (const host of hosts)
        this.#until("every replica has a current index", () => this.#replicasProblem(host, index));
    }
    this.#awaitNoLeak(hosts);
  }

  /** A slow engine deletes only a few segments per second, so the timeout applies to its progress. */
  #awaitNoLeak(hosts: readonly SimHost[]): void {
    const world = this.#world;
    const firstSeenMs = new Map<string, number>();
    for (let leak = this.#leakOn(hosts); leak !== undefined; leak = this.#leakOn(hosts)) {
      const sinceMs = firstSeenMs.get(leak) ?? world.nowMs;
      if (world.nowMs - sinceMs > LIVENESS_MS) throw new Violation("an index leaves nothing behind", leak);
      firstSeenMs.set(leak, sinceMs);
      world.runFor(POLL_MS);
    }
  }

  /** Drops the indexes, also those that a late FT.CREATE has made. */
  #leakOn(hosts: readonly SimHost[]): string | undefined {
    const names = hosts
      .flatMap(searchableOn)
      .flatMap(({ indexes }) => (indexes?.source.ownership.report.owned.length === 0 ? [] : (indexes?.statuses ?? [])));
    for (const index of NAMES) if (names.some(({ name }) => name === index)) this.#run(hosts, () => this.#drop(index));
    for (const host of hosts) {
      const leak = leakOf(this.#world, host);
      if (leak !== undefined) return `${host.name} has ${leak}`;
    }
    return undefined;
  }

  #problemAt(host: SimHost, index: IndexName): string | undefined {
    const reply = this.#run([host], () => this.#search(searchForAll(index, "keys", 0), LIVENESS_MS));
    if (Array.isArray(reply)) return undefined;
    this.#run([host], () => this.#create(index, PREFIXES[0]));
    return `${index} at ${host.name}: ${showReply(reply ?? "no reply")}`;
  }

  #replicasProblem(host: SimHost, index: IndexName): string | undefined {
    const [replicas, replies] = [searchableOn(host), [] as Reply[]];
    for (const replica of replicas)
      this.#searchReplica(host, replica, searchForAll(index, "all"), (reply) => replies.push(reply));
    const isAnswered = (): boolean => replies.length === replicas.length;
    this.#world.runFor(LIVENESS_MS / 2, isAnswered);
    const error = replies.find(({ type }) => type === "error");
    if (isAnswered() && error === undefined) return undefined;
    // A late drop may have removed the index.
    this.#run([host], () => this.#create(index, PREFIXES[0]));
    return `${index} on ${host.name}: ${error?.type === "error" ? error.text : "a replica does not answer"}`;
  }

  #run<Result>(hosts: readonly SimHost[], program: () => Program<Result>): Result {
    const results: Result[] = [];
    function* next(): Program {
      results.push(yield* program());
    }
    const runner = this.#runnerOf(`final ${this.#world.moment()}`, next, hosts);
    runner.run(() => runner.disconnect());
    awaitRunners(this.#world, [runner]);
    return results[0] as Result;
  }

  /** A build waits for merges, and a slow engine needs many seconds for each. So the timeout applies to their progress. */
  #until(invariant: string, problem: () => string | undefined): void {
    const world = this.#world;
    const progress = (): string => this.#stage.intactHosts().flatMap(searchableOn).map(indexProgressOf).join();
    const firstSeenMs = new Map([[progress(), world.nowMs]]);
    for (let left = problem(); left !== undefined; left = problem()) {
      const state = progress();
      const sinceMs = firstSeenMs.get(state) ?? world.nowMs;
      if (world.nowMs - sinceMs > LIVENESS_MS)
        throw new Violation(invariant, `after ${LIVENESS_MS} ms without progress, ${left}`);
      firstSeenMs.set(state, sinceMs);
      world.runFor(POLL_MS);
    }
  }

  check(): void {
    const flushes = this.#stage.cluster.recorder.of("").filter(({ outcome }) => outcome !== "refused");
    this.#world.coverage.count("search: keys checked against their writes", this.history.check(flushes));
  }
}

/** Reads a cursor to its end, and joins its rows. The moment is that of the first reply, after which no row may change. */
function* send({ command, search }: Asked, patienceMs: number): Program<Received | undefined> {
  const [first] = (yield { commands: [command], patienceMs }) ?? [];
  if (first === undefined || search.cursorRows === undefined) return first;
  const rows: Seen[] = [];
  for (let next: Received | undefined = first; next !== undefined; ) {
    if (next.reply instanceof Failure) return next;
    const [[total = 0, ...more], cursor] = next.reply as [Seen[], number];
    rows.push(...more);
    if (cursor === 0) return { reply: [total, ...rows], moment: first.moment };
    const read = ["ft.cursor", "read", search.index, String(cursor)];
    [next] = (yield { commands: [read], continues: true, patienceMs }) ?? [];
  }
  return undefined;
}

const searchableOn = ({ node }: SimHost): Replica[] =>
  [...(node?.replicas() ?? [])].filter(({ indexes }) => indexes !== undefined);
