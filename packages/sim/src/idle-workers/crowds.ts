import { checkQueue, type Take } from "../checkers/index.ts";
import { ScriptedClient } from "../cut-off/index.ts";
import type { Harness } from "../harness.ts";
import type { SimHost } from "../node/index.ts";
import { Violation } from "../world/index.ts";

const WAKES = "no client stays blocked while its key has an element";
const ONCE = "blocked clients get each element once";
const TOGETHER = "a crowd of blocked clients shares its log entries";

const CROWD = 60;
/** This exceeds the offers that a key has at a time, and the replies that a leader sends in one step. */
const LARGE_CROWD = 600;
/** An offer that nobody takes or declines expires after 2 s, so a wake-up that was lost comes later than this. */
const PROMPTLY_MS = 700;

const elementsOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `e${at}`);
const elementsIn = ({ replies }: ScriptedClient): string[] => replies.join(" ").match(/\be\d+\b/g) ?? [];
const isServed = ({ replies }: ScriptedClient): boolean => replies.length > 0;

const pushTo = (key: string) => (elements: readonly string[]) => [`rpush ${key} ${elements.join(" ")}`];

/** The keys a and b are in two shards. */
const KINDS: readonly { wait: string; each: number; push(elements: readonly string[]): string[] }[] = [
  { wait: "brpop {a}1 0", each: 1, push: pushTo("{a}1") },
  { wait: "blmove {a}2 {a}to left right 0", each: 1, push: pushTo("{a}2") },
  { wait: "blmpop 0 1 {a}3 left count 2", each: 2, push: pushTo("{a}3") },
  { wait: "blpop {b}4 {a}4 0", each: 1, push: pushTo("{a}4") },
  { wait: "bzpopmin {a}5 0", each: 1, push: (elements) => [`zadd {a}5 1 ${elements.join(" 1 ")}`] },
  {
    wait: "xreadgroup group g c count 1 block 0 streams {a}s >",
    each: 1,
    push: (elements) => elements.map((element) => `xadd {a}s * f ${element}`),
  },
];

/** Situations in which so many clients are blocked on a key that they take its elements concurrently. */
export class Crowds {
  readonly clients: ScriptedClient[] = [];
  readonly #run: Harness;
  /** It leads all groups. */
  readonly #leader: SimHost;
  readonly #follower: SimHost;

  constructor(run: Harness) {
    this.#run = run;
    [this.#leader, this.#follower] = run.hosts as [SimHost, SimHost];
  }

  serveEachKind(): void {
    this.#send(this.#leader, "xgroup create {a}s g $ mkstream");
    for (const { wait, each, push } of KINDS) {
      const workers = this.#block(CROWD + 1, wait);
      const [first = "", ...rest] = elementsOf(CROWD * each + 1);
      // One element wakes one worker, whose node may have to open a session. A pop on two shards takes ten entries.
      this.#withinEntries(wait.includes("{b}") ? 16 : 4, wait, push([first]), () => workers.some(isServed));
      this.#withinEntries(wait.includes("{b}") ? CROWD : CROWD / 4, wait, push(rest), () => workers.every(isServed));
      const taken = workers.flatMap(elementsIn).sort();
      if (taken.join() !== [first, ...rest].sort().join()) throw new Violation(ONCE, `${wait} got ${taken.join()}`);
    }
    const readers = this.#block(LARGE_CROWD, "xread block 0 streams {a}s $");
    this.#withinEntries(2, "xread", ["xadd {a}s * f e0"], () => readers.every((one) => elementsIn(one).length === 1));
  }

  /** The pops of later workers overtake the first workers, which then disconnect instead of taking their elements. */
  loseOvertakenWorkers(): void {
    // Simulated nodes count their polls from the same id. After these polls, the ids of the two nodes differ.
    this.#block(CROWD, "blpop b 0", [this.#follower]);
    const [leaving, staying, reserves] = [this.#follower, this.#leader, this.#leader].map((host) =>
      this.#block(CROWD / 3, "blpop a 0", [host]),
    ) as [ScriptedClient[], ScriptedClient[], ScriptedClient[]];
    this.#run.cluster.network.slow(this.#leader.info.id, this.#follower.info.id, 200, 1024 * 1024);
    this.#send(this.#leader, ...pushTo("a")(elementsOf(leaving.length + staying.length)));
    this.#await("the workers on the leader's node", PROMPTLY_MS, () => staying.every(isServed));
    if (reserves.some(isServed)) throw new Violation(ONCE, "a worker got an element that was on offer to another");
    for (const worker of leaving) worker.close();
    this.#await("the workers behind those that left", PROMPTLY_MS, () => reserves.every(isServed));
  }

  /** Each worker gets an element or an error, and no element is lost or taken twice. */
  crashLeader(): void {
    const workers = this.#block(LARGE_CROWD, "blpop a 0", this.#run.hosts.slice(1));
    const elements = elementsOf(LARGE_CROWD);
    const producer = this.#send(this.#follower, ...pushTo("a")(elements));
    const servedBefore = 1 + this.#run.world.random.stream("crowd").below(LARGE_CROWD / 2);
    const isDue = (): boolean => isServed(producer) && workers.filter(isServed).length >= servedBefore;
    this.#await("the first workers", PROMPTLY_MS, isDue);
    this.#leader.process?.crash("power");
    this.#await("the workers of a new leader", 20_000, () => workers.every(isServed));
    const witness = this.#send(this.#follower, "lrange a 0 -1");
    this.#await("the rest of the list", 20_000, () => isServed(witness));
    const takes = workers.map(
      (worker): Take => ({
        most: 1,
        moves: false,
        elements: worker.replies[0] === "INDETERMINATE" ? undefined : elementsIn(worker),
      }),
    );
    checkQueue({ key: "a", pushes: [{ elements, outcome: "done" }], takes, left: elementsIn(witness), target: [] });
  }

  #block(count: number, line: string, hosts: readonly SimHost[] = this.#run.hosts): ScriptedClient[] {
    const workers = Array.from({ length: count }, (_, at) => this.#send(hosts[at % hosts.length] as SimHost, line));
    this.#run.runFor(150);
    return workers;
  }

  #withinEntries(entriesMax: number, what: string, lines: readonly string[], isDone: () => boolean): void {
    const entries = (): number =>
      Array.from(this.#leader.node?.replicas() ?? []).reduce((sum, { committed }) => sum + committed, 0);
    const before = entries();
    this.#send(this.#leader, "multi", ...lines, "exec");
    this.#await(what, PROMPTLY_MS, isDone);
    this.#run.runFor(100);
    const added = entries() - before;
    if (added > entriesMax) throw new Violation(TOGETHER, `${what}: ${added} entries instead of ${entriesMax}`);
  }

  #send(host: SimHost, ...lines: readonly string[]): ScriptedClient {
    const client = new ScriptedClient(this.#run.world, host);
    this.clients.push(client);
    return client.send(...lines);
  }

  #await(what: string, msMax: number, isReached: () => boolean): void {
    this.#run.waitUntil(what, isReached, { invariant: WAKES, msMax });
  }
}
