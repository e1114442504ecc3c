import { Referee } from "../referee/index.ts";
/**
 * Stages the cases in which a lane could give a client another's rights or state, or less order than its home would, and
 * those in which a round could repeat a write or reorder messages.
 */

import { encodeCommand, RespError, type RespValue } from "@sherd/client/protocol";
import { concatBytes, hashTagOfSlot, latin1, META_GROUP, type NodeId, nodeId } from "sherd/core/base";
import { PROXY_LIMITS } from "sherd/core/proxy";
import { layoutOf, PRESET_SETTINGS } from "sherd/core/replication/cluster";
import { Harness } from "../harness.ts";
import type { SimHost } from "../node/index.ts";
import { makePlan } from "../plan.ts";
import type { DriverOptions } from "../run-options.ts";
import { Violation, type World } from "../world/index.ts";
import { LocalConnection } from "./impatient/local-connection.ts";
import { RespNetwork } from "./resp-network.ts";
import { SessionUses } from "./session-uses.ts";
import { SimProxy } from "./sim-proxy.ts";

export const LANES = "lanes";

const OWN_RIGHTS = "a lane gives a client only the rights of its home";
const OWN_DATABASE = "a lane uses its client's database";
const APART = "a script uses only its user's databases";
const IN_ORDER = "lanes keep the order of a pipeline";
const NEVER_LATE = "an abandoned write never takes effect after a later one";
const ONCE = "a write through a proxy takes effect once";
const MESSAGES = "a round publishes what its client would, in order";
const PATIENCE = { invariant: "a proxy serves on lanes", msMax: 30_000 };
/** Each of the three nodes then leads one. */
const SHARDS = 3;
/** A lane does not count as stalled after this time. */
const DELAY_MS = 200;
/** A client that leaves after this time has timed out, just before its lane stalls. */
const TIMEOUT_MS = 240;
const UNLIMITED = Number.POSITIVE_INFINITY;
/** A check is repeated, because a client's first requests go home while its connections open. */
const REPEATS = 8;
/** A list of two such elements exceeds the limit of a logged read. */
const ELEMENT = "x".repeat(40_000);
const PUBLISH_ARGUMENT = "redis.call('publish','news',ARGV[1])";
const APPEND_TO_ARGUMENT = "return(redis.call('append',ARGV[1],'1'))";
const SET_IN_DATABASE = "redis.call('select',ARGV[1])return(redis.call('set',KEYS[1],'tenant'))";

function textOf(reply: RespValue): string {
  if (reply instanceof RespError) return reply.kind;
  if (reply instanceof Uint8Array) return latin1(reply);
  if (Array.isArray(reply)) return reply.map(textOf).join(" ");
  return typeof reply === "string" ? reply : JSON.stringify(reply);
}

interface Client {
  readonly connection: LocalConnection;
  readonly replies: string[];
  readonly state: { isClosed: boolean };
}

interface Layout {
  /** The leader of the shard of `far`. It is neither the proxy's node nor the leader of the meta group. */
  readonly leader: SimHost;
  /** The hash tags of two shards with different leaders. */
  readonly far: string;
  readonly near: string;
}

/** Returns the number of replies. Throws a `Violation` if an invariant is broken. */
export const playLanes = (world: World, options: DriverOptions): number => new Run(world, options).play();

class Run extends Harness {
  readonly #proxy: SimProxy;
  readonly #network: RespNetwork;
  #replies = 0;

  constructor(world: World, { sabotage }: DriverOptions) {
    const plan = { ...makePlan(3, SHARDS), settings: PRESET_SETTINGS.redis };
    super(world, { shards: SHARDS, plan, sabotage, serverInfoOf: () => ({ respPortMode: "single" }) }, PATIENCE);
    const settings = { pauseMsMax: PROXY_LIMITS.pauseMsMax, routing: true, orderedPipelines: "no" } as const;
    const referee = new Referee(this.cluster);
    const sessions = new SessionUses(referee, this.cluster.handovers);
    this.#proxy = new SimProxy(referee, "proxy", nodeId("f".repeat(40)), sessions, settings);
    this.#network = new RespNetwork(world, this.hosts, [this.#proxy.id]);
  }

  play(): number {
    const proxy = this.#proxy;
    this.cluster.start();
    this.waitUntil("a coordinator", () => this.hosts.every(({ node }) => node?.map.coordinator !== undefined));
    this.waitUntil("a leader on each node", () => new Set(this.#shards.map(({ leader }) => leader)).size === SHARDS, {
      pollMs: 100,
    });
    proxy.start(this.#network.attach(proxy.id, proxy.process), this.hosts);
    const admin = this.#connect("select 0");
    this.#separateDatabases(this.#layout);
    this.#orderReads(this.#layout);
    for (const mode of ["default", "slot"]) this.#orderWrites(this.#layout, mode);
    this.#abandonWrite(this.#layout, admin);
    this.#loseReply(this.#layout);
    this.#orderMessages(this.#layout);
    this.#separateUsers(this.#layout, admin);
    this.#revokeRights(this.#layout, admin);
    this.#refuseRound(this.#layout);
    for (const lost of ["reply", "request"] as const) this.#removePassword(this.#layout, admin, lost);
    this.#setFirstPassword(this.#layout, admin);
    this.#confineScript(this.#layout, admin);
    this.checkReplicas();
    return this.#replies;
  }

  get #shards(): { readonly tag: string; readonly leader: SimHost }[] {
    return layoutOf(this.cluster.plan).map(({ from, group }) => ({
      tag: hashTagOfSlot(from),
      leader: this.leaderOf(group),
    }));
  }

  get #layout(): Layout {
    const [shards, meta] = [this.#shards, this.leaderOf(META_GROUP)];
    const isHome = ({ name }: SimHost): boolean => this.#proxy.node?.includes(`${name}:`) === true;
    const far = shards.find(({ leader }) => leader !== meta && !isHome(leader));
    const near = shards.find(({ leader }) => leader !== far?.leader);
    if (far === undefined || near === undefined) throw new Violation(PATIENCE.invariant, "the leaders have moved");
    return { leader: far.leader, far: far.tag, near: near.tag };
  }

  #separateDatabases({ far }: Layout): void {
    const clients = [0, 1].map((database) => this.#connect(`select ${database}`));
    for (const [at, client] of clients.entries()) this.#repeatUntilOnLanes(client, `set ${far}database ${at}`);
    for (const [at, client] of clients.entries()) this.#expect(OWN_DATABASE, client, [`get ${far}database`], `${at}`);
  }

  /** On two lanes, the first read would see the second write, and the second read would miss the first write. */
  #orderReads({ leader, far, near }: Layout): void {
    const client = this.#connect("sherd.option ordered-pipelines yes");
    const reads = [`get ${far}read`, `get ${near}read`];
    for (const read of reads) this.#repeatUntilOnLanes(client, read);
    this.#network.network.block(this.#proxy.id, leader.info.id);
    this.#send(client, reads);
    this.runFor(DELAY_MS / 10);
    for (const tag of [near, far]) this.repeatUntilDone("writer", [["select", "0"]], [["set", `${tag}read`, "new"]]);
    this.#network.network.unblock(this.#proxy.id, leader.info.id);
    const [first, second] = this.#take(client, reads);
    if (first === "new" && second !== "new")
      throw new Violation(IN_ORDER, `${reads.join("; ")} got ${first}; ${second}`);
  }

  /** An APPEND follows a write to its key that needs the coordinator. */
  #orderWrites({ far, near }: Layout, mode: string): void {
    const client = this.#connect(`sherd.option ordered-pipelines ${mode}`);
    const [afterMset, afterScript] = [`${near}mset-${mode}`, `${near}script-${mode}`];
    const script = `eval ${APPEND_TO_ARGUMENT} 1 ${far}own`;
    this.#repeatUntilOnLanes(client, `set ${near}own 1`);
    this.#expect(IN_ORDER, client, [`mset ${far}own 1 ${afterMset} 1`, `append ${afterMset} 2`], "2");
    this.#repeatUntilOnLanes(client, `${script} ${far}own`);
    this.#expect(IN_ORDER, client, [`${script} ${afterScript}`, `append ${afterScript} 2`], "2");
  }

  /** The later write has its session in another shard, because the next number of the same one would stop the first. */
  #abandonWrite({ leader, far, near }: Layout, later: Client): void {
    const client = this.#connect();
    const write = `set ${far}abandoned old`;
    this.#repeatUntilOnLanes(client, write);
    this.#network.network.block(this.#proxy.id, leader.info.id);
    this.#send(client, [write]);
    this.runFor(TIMEOUT_MS);
    client.connection.close(0, true);
    this.#setUp(later, `mset ${near}own 1 ${far}abandoned new`);
    this.runFor(DELAY_MS);
    this.#network.network.unblock(this.#proxy.id, leader.info.id);
    this.runFor(DELAY_MS);
    this.#expect(NEVER_LATE, later, [`get ${far}abandoned`], "new");
  }

  /** The write runs on the leader, and is then repeated at home. */
  #loseReply({ leader, far }: Layout): void {
    const client = this.#connect();
    this.#repeatUntilOnLanes(client, `set ${far}counter 0`);
    this.#network.network.block(leader.info.id, this.#proxy.id);
    this.#expect(ONCE, client, [`incr ${far}counter`], "1");
    this.#network.network.unblock(leader.info.id, this.#proxy.id);
  }

  #orderMessages({ far }: Layout): void {
    const [client, subscriber] = [this.#connect("select 0"), this.#connect()];
    const script = (text: string): string => `eval ${PUBLISH_ARGUMENT} 1 ${far}own ${text}`;
    this.#send(subscriber, ["subscribe news"]);
    this.#take(subscriber, ["subscribe news"]);
    const lines = [
      "publish news m1",
      "multi",
      `incr ${far}published`,
      "publish news m2",
      "exec",
      script("m3"),
      "multi",
      "publish news aborted",
      "incr",
      "exec",
      "publish news m4",
    ];
    this.#expect(MESSAGES, client, lines, "1");
    this.runFor(DELAY_MS);
    const messages = subscriber.replies.map((message) => message.split(" ").at(-1)).join(" ");
    if (messages !== "m1 m2 m3 m4") throw new Violation(MESSAGES, `${lines.join("; ")} published ${messages}`);
    subscriber.connection.close(0, true);
  }

  /** The first copy of a round arrives after its repetition was refused, and after its list has shrunk. */
  #refuseRound({ far, near }: Layout): void {
    const client = this.#connect("sherd.option ordered-pipelines yes");
    const home = this.hosts.find(({ name }) => this.#proxy.node?.includes(`${name}:`)) as SimHost;
    const [list, counter] = [`${far}list`, `${near}refused`];
    this.#expect(ONCE, client, [`rpush ${list} ${ELEMENT} ${ELEMENT}`], "2");
    this.#network.network.block(this.#proxy.id, home.info.id);
    this.#expect(ONCE, client, [`lrange ${list} 0 -1`, `incr ${counter}`], "1");
    this.repeatUntilDone("writer", [["select", "0"]], [["ltrim", list, "1", "0"]]);
    this.#network.network.unblock(this.#proxy.id, home.info.id);
    this.runFor(DELAY_MS);
    this.#expect(ONCE, client, [`get ${counter}`], "1");
  }

  #separateUsers({ far }: Layout, admin: Client): void {
    const owner = this.#newUser(admin, "owner", "*");
    const guest = this.#newUser(admin, "guest", "*public");
    for (const command of ["get", "incr"]) {
      this.#repeatUntilOnLanes(owner, `${command} ${far}private`);
      this.#repeatUntilOnLanes(guest, `${command} ${far}public`);
      this.#expect(OWN_RIGHTS, guest, [`${command} ${far}private`], "NOPERM");
    }
  }

  /** The leader hears late from the meta group, but keeps its quorum through the third node. */
  #revokeRights({ leader, far }: Layout, admin: Client): void {
    const client = this.#newUser(admin, "former", "*");
    const link = [this.leaderOf(META_GROUP).info.id, leader.info.id] as const;
    const write = `incr ${far}private`;
    this.#repeatUntilOnLanes(client, write);
    this.cluster.network.slow(...link, DELAY_MS, UNLIMITED);
    this.#setUp(admin, "acl setuser former resetkeys ~*public");
    for (let count = 0; count < REPEATS; count += 1) this.#expect(OWN_RIGHTS, client, [write], "NOPERM");
    this.cluster.network.slow(...link, 0, UNLIMITED);
    this.#repeatUntilOnLanes(client, `incr ${far}public`);
  }

  /** As in Redis, the connections from before stay authenticated, and so do their lanes. */
  #setFirstPassword({ far }: Layout, admin: Client): void {
    const read = `get ${far}private`;
    this.#repeatUntilOnLanes(admin, read);
    this.#setUp(admin, "acl setuser default >secret");
    this.#repeatUntilOnLanes(admin, read);
    const stranger = this.#connect();
    for (let count = 0; count < REPEATS; count += 1) this.#expect(OWN_RIGHTS, stranger, [read], "NOAUTH");
    this.#setUp(stranger, "auth secret");
    this.#repeatUntilOnLanes(stranger, read);
  }

  /** Only the replicas can check which database a script selects. */
  #confineScript({ far }: Layout, admin: Client): void {
    this.#setUp(admin, "acl setuser tenant on >secret +@all ~* db=1");
    this.#setUp(admin, `set ${far}confined admin`);
    const tenant = this.#connect("auth tenant secret");
    const script = (database: number): string => `eval ${SET_IN_DATABASE} 1 ${far}confined ${database}`;
    this.#expect(APART, tenant, ["select 1", script(1)], "OK");
    this.#repeatUntilOnLanes(tenant, script(1));
    this.#expect(APART, tenant, [script(0)], "ERR");
    this.#expect(APART, admin, [`get ${far}confined`], "admin");
    // A blocked command ends when its user loses the database.
    const pop = [`blpop ${far}none 0`];
    this.#send(tenant, pop);
    this.runFor(DELAY_MS);
    this.#setUp(admin, "acl setuser tenant db=2");
    const [reply] = this.#take(tenant, pop);
    if (reply !== "NOPERM") throw new Violation(OWN_RIGHTS, `${pop.join()} got ${reply}`);
  }

  /** The proxy cannot log in again to repeat the write. As ioredis does, the client resends it if it gets no reply. */
  #removePassword({ far }: Layout, admin: Client, lost: "reply" | "request"): void {
    const [proxy, { network }] = [this.#proxy, this.#network];
    const [user, old, counter] = [`rotated-${lost}`, `old-${lost}`, `${far}rotated-${lost}`];
    this.#setUp(admin, `acl setuser ${user} on >${old} >new +@all ~*`);
    const [client, successor] = [this.#connect(`auth ${user} ${old}`), this.#connect(`auth ${user} new`)];
    this.#repeatUntilOnLanes(client, `set ${counter} 0`);
    this.#setUp(admin, `acl setuser ${user} <${old}`);
    proxy.removedPasswords.add(old);
    const links = this.hosts.map(({ info: { id } }): [NodeId, NodeId] =>
      lost === "reply" ? [id, proxy.id] : [proxy.id, id],
    );
    for (const link of links) network.block(...link);
    this.#send(client, [`incr ${counter}`]);
    this.runFor(this.world.random.stream(user).between(DELAY_MS / 2, DELAY_MS));
    for (const { info } of this.hosts) network.cut(proxy.id, info.id);
    for (const link of links) network.unblock(...link);
    this.#expect(ONCE, successor, ["ping"], "PONG");
    this.waitUntil("the close of a client whose password was removed", () => client.state.isClosed);
    if (client.replies.length === 0) this.#expect(ONCE, successor, [`incr ${counter}`], "1");
    else if (client.replies.join() !== "1") throw new Violation(ONCE, `incr ${counter} got ${client.replies.join()}`);
    this.#expect(ONCE, successor, [`get ${counter}`], "1");
  }

  #newUser(admin: Client, name: string, keys: string): Client {
    this.#setUp(admin, `acl setuser ${name} on >secret +@all ~${keys}`);
    return this.#connect(`auth ${name} secret`);
  }

  /** The proxy's monitor fails the run if the connection is closed, unless its password was removed. */
  #connect(setup?: string): Client {
    const replies: string[] = [];
    const state = { isClosed: false };
    const connection = new LocalConnection(
      this.#proxy,
      (reply) => void replies.push(textOf(reply)),
      () => {
        state.isClosed = true;
      },
    );
    const client = { connection, replies, state };
    if (setup !== undefined) this.#setUp(client, setup);
    return client;
  }

  #setUp(client: Client, line: string): void {
    this.#expect("only expected errors are returned", client, [line], "OK");
  }

  #repeatUntilOnLanes(client: Client, line: string): void {
    const isOnLane = (): boolean => {
      const before = this.#proxy.laneCommands;
      this.#send(client, [line]);
      this.#take(client, [line]);
      return this.#proxy.laneCommands > before;
    };
    this.waitUntil(`a lane for ${line}`, isOnLane, { pollMs: 50 });
  }

  /** Sends a pipeline, and checks its last reply. */
  #expect(invariant: string, client: Client, lines: readonly string[], expected: string): void {
    this.#send(client, lines);
    const replies = this.#take(client, lines);
    if (replies.at(-1) !== expected)
      throw new Violation(invariant, `${lines.join("; ")} got ${replies.join("; ")}, and must end with ${expected}`);
  }

  #send({ connection }: Client, lines: readonly string[]): void {
    connection.send(concatBytes(lines.map((line) => encodeCommand(line.split(" ")))));
  }

  #take({ replies }: Client, lines: readonly string[]): string[] {
    this.waitUntil(`the replies to ${lines.join("; ")}`, () => replies.length >= lines.length);
    this.#replies += lines.length;
    return replies.splice(0);
  }
}
