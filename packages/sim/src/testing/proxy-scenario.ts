import { createHash } from "node:crypto";
import { encodeCommand, RespError, RespMap, RespPush, RespReplyParser, type RespValue } from "@sherd/client/protocol";
import { clusterId, concatBytes, latin1, latin1Bytes } from "sherd/core/base";
import type { Connection, ConnectionHandler } from "sherd/core/env";
import { PROXY_TICK_MS, type ProxyOptions, type ProxySite, RedisProxy } from "sherd/core/proxy";
import { type ClusterSettings, PRESET_SETTINGS } from "sherd/core/replication/cluster";
import type { ClientSocket, Connection as NodeConnection } from "sherd/core/service/connection";
import type { Patience, Setup } from "../harness.ts";
import type { SimHost, SimProcess, Sizes } from "../node/index.ts";
import { makePlan } from "../plan.ts";
import { Scenario } from "./scenario.ts";

const LATENCY_MS = 0.2;
/** A frame must have room for the largest round. */
const LOG = { segmentBytes: 4 * 1024 * 1024, frameBytesMax: 2 * 1024 * 1024 };

/** A command as words that are separated by spaces, or as its arguments. */
export type Line = string | readonly string[];

function shown(value: RespValue): string {
  if (value === null) return "nil";
  if (value instanceof Uint8Array) return latin1(value);
  if (value instanceof RespError) return `-${value.message}`;
  if (value instanceof RespPush) return `>${shown([...value.items])}`;
  if (value instanceof RespMap) return shown(value.entries.flat());
  return Array.isArray(value) ? `[${value.map(shown).join(" ")}]` : `${value as string | number | bigint | boolean}`;
}

/** One of the proxy's connections to a node. A test can lose its replies, delay its requests, and break it. */
export class Wire implements Connection {
  readonly remote: string;
  readonly host: SimHost;
  /** Everything that the proxy has written, as text. */
  sent = "";
  /** The node's replies are lost. */
  isDeaf = false;
  /** While this is defined, the proxy's writes wait here, even after it has closed the connection. */
  delayed: Uint8Array[] | undefined;
  isClosed = false;
  /** The proxy has stopped reading at some time. The replies arrive nevertheless. */
  wasPaused = false;
  readonly #site: ProxiedSite;
  readonly #handler: ConnectionHandler;
  readonly #process: SimProcess | undefined;
  #served: NodeConnection | undefined;

  constructor(site: ProxiedSite, host: SimHost, handler: ConnectionHandler) {
    this.remote = host.name;
    this.host = host;
    this.#site = site;
    this.#handler = handler;
    this.#process = host.connections && host.process;
    if (this.#process === undefined) this.#toProxy(() => this.#end("refused"));
    else {
      this.#process.onEnd(() => this.#toProxy(() => this.#end("ended")));
      this.#toNode(() => this.#accept());
      this.#toProxy(() => handler.onOpen());
    }
  }

  get isLane(): boolean {
    return this.sent.includes("\r\nLANE\r\n");
  }

  write(bytes: Uint8Array): boolean {
    const copy = this.#site.edit === undefined ? bytes.slice() : latin1Bytes(this.#site.edit(latin1(bytes)));
    this.sent += latin1(copy);
    this.#site.onWrite?.(this, latin1(copy));
    if (this.delayed === undefined) this.#toNode(() => this.#served?.onData(copy));
    else this.delayed.push(copy);
    return true;
  }

  pause(): void {
    this.wasPaused = true;
  }

  resume(): void {}

  close(): void {
    this.isClosed = true;
    if (this.delayed === undefined) this.#toNode(() => this.#served?.onClose());
  }

  /** Resets the connection, as a firewall may. */
  break(): void {
    this.#end("ended");
    this.close();
  }

  /** Replies in the node's place. */
  inject(text: string): void {
    this.#toProxy(() => this.#handler.onData(latin1Bytes(text)));
  }

  /** Lets the delayed writes reach the node. */
  deliver(): void {
    for (const bytes of this.delayed?.splice(0) ?? []) this.#toNode(() => this.#served?.onData(bytes));
  }

  #accept(): void {
    const onEnd = (): void => {
      this.#toProxy(() => this.#end("ended"));
      this.#toNode(() => this.#served?.onClose());
    };
    const write = (bytes: Uint8Array): boolean => {
      const { editReply } = this.#site;
      const copy = editReply === undefined ? bytes.slice() : latin1Bytes(editReply(latin1(bytes), this));
      if (!this.isDeaf) this.#toProxy(() => this.#handler.onData(copy));
      return true;
    };
    const addresses = { remoteAddress: "10.0.0.7:40000", localAddress: "node:6379" };
    const socket = { ...addresses, pendingBytes: 0, pause() {}, resume() {}, close: onEnd, destroy: onEnd, write };
    this.#served = this.host.connections?.open(socket, false);
    if (this.#served !== undefined) return;
    write(latin1Bytes("-ERR max number of clients reached\r\n"));
    onEnd();
  }

  #end(reason: "refused" | "ended"): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#handler.onClose(reason);
  }

  #toNode(body: () => void): void {
    this.#site.world.after(LATENCY_MS, () => this.#process?.run(body));
  }

  #toProxy(body: () => void): void {
    this.#site.world.after(LATENCY_MS, () => {
      if (!this.isClosed) body();
    });
  }
}

/** A client's end of a connection, to the proxy or to a node. */
export class TestClient implements ClientSocket {
  readonly remoteAddress = "127.0.0.1:5000";
  readonly localAddress = "127.0.0.1:6379";
  /** All bytes that have arrived, as text, and the replies that have not been taken. */
  received = "";
  readonly replies: string[] = [];
  isClosed = false;
  isPaused = false;
  /** While the client does not read, its output adds up in `pendingBytes`. */
  isReading = true;
  pendingBytes = 0;
  events: Pick<NodeConnection, "onData" | "onDrain" | "onEnd" | "onClose"> | undefined;
  readonly #site: ProxiedSite;
  readonly #parser = new RespReplyParser();

  constructor(site: ProxiedSite) {
    this.#site = site;
  }

  /** Sends the commands in one chunk. */
  send(...lines: Line[]): void {
    const wordsOf = (line: Line): readonly string[] => (typeof line === "string" ? line.split(" ") : line);
    this.events?.onData(concatBytes(lines.map((line) => encodeCommand(wordsOf(line).map(latin1Bytes)))));
  }

  take(count: number, timeoutMs = 20_000): string[] {
    this.#site.waitUntil(`${count} replies`, () => this.replies.length >= count || this.isClosed, { msMax: timeoutMs });
    return this.replies.splice(0, count);
  }

  ask(...lines: Line[]): string[] {
    this.send(...lines);
    return this.take(lines.length);
  }

  write(bytes: Uint8Array): boolean {
    this.received += latin1(bytes);
    for (const value of this.#parser.push(bytes.slice())) this.replies.push(shown(value));
    if (!this.isReading) this.pendingBytes += bytes.length;
    return true;
  }

  hasLostOutput(): boolean {
    return this.pendingBytes > 0;
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }

  close(): void {
    this.isClosed = true;
  }

  destroy(): void {
    this.isClosed = true;
  }
}

/** A cluster with the preset's settings, and the connections that a proxy has opened to them. */
export class ProxiedSite implements ProxySite {
  readonly scenario: Scenario;
  readonly world: Scenario["world"];
  readonly hosts: readonly SimHost[];
  readonly seeds: ProxySite["seeds"];
  readonly wires: Wire[] = [];
  onWrite: ((wire: Wire, text: string) => void) | undefined;
  /** Changes what the proxy writes. */
  edit: ((text: string) => string) | undefined;
  editReply: ((text: string, wire: Wire) => string) | undefined;
  /** The time by which the nodes judge the age of connections. It stands still. */
  wallMs = 0;
  /** The number of proxies that have been started for this site. */
  proxies = 0;
  /** The hosts to which the names lead. */
  resolved: readonly SimHost[];

  /** Sites that share a proxy must share its world, so later ones pass the first as `beside`. */
  constructor(
    shards: number,
    settings: Partial<ClusterSettings> = {},
    beside?: ProxiedSite,
    limits: Partial<Sizes> = {},
    setup: Setup = {},
  ) {
    const id = clusterId((beside === undefined ? "a" : "b").repeat(40));
    const plan = {
      ...makePlan(setup.nodes ?? 3, shards, 3),
      clusterId: id,
      settings: { ...PRESET_SETTINGS.redis, ...settings },
    };
    let draws = 0;
    const serverInfoOf = () => ({
      respPortMode: "single" as const,
      wallMs: () => this.wallMs,
      secrets: {
        sha256Hex: (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex"),
        randomBytes: (count: number) =>
          createHash("sha256")
            .update(`${(draws += 1)}`)
            .digest()
            .subarray(0, count),
      },
    });
    this.scenario = new Scenario(beside?.world ?? 97n, {
      ...setup,
      log: LOG,
      sizes: limits,
      shards,
      plan,
      serverInfoOf,
    });
    this.world = this.scenario.world;
    this.hosts = this.scenario.cluster.hosts;
    this.resolved = this.hosts;
    this.seeds = this.hosts.map(({ name }) => ({ host: name, port: 6379 }));
  }

  readonly network: ProxySite["network"] = {
    dial: (name, _port, handler) => {
      const wire = new Wire(this, this.resolved.find((host) => host.name === name) as SimHost, handler);
      this.wires.push(wire);
      return wire;
    },
  };

  waitUntil(what: string, reached: () => boolean, patience?: Partial<Patience>): void {
    this.scenario.waitUntil(what, reached, patience);
  }

  /** Connects a client to a node, without the proxy. */
  direct(host: SimHost = this.hosts.find(({ alive }) => alive) as SimHost): TestClient {
    const client = new TestClient(this);
    const { process } = host;
    const connection = host.connections?.open(client, false) as NodeConnection;
    client.events = {
      onData: (chunk) => process?.run(() => connection.onData(chunk)),
      onDrain: () => process?.run(() => connection.onDrain()),
      onEnd: () => process?.run(() => connection.onEnd()),
      onClose: () => process?.run(() => connection.onClose()),
    };
    return client;
  }

  /** Calls `act` once, just before the next write of the proxy that contains the text goes to its node. */
  before(text: string, act: (wire: Wire) => void): void {
    this.onWrite = (wire, written) => {
      if (!written.includes(text)) return;
      this.onWrite = undefined;
      act(wire);
    };
  }

  /** Keeps the next write with this text from reaching its node until `Wire.deliver`, and returns its connection. */
  delayRequest(text: string, send: () => void): Wire {
    let delayed: Wire | undefined;
    this.before(text, (wire) => {
      wire.delayed = [];
      delayed = wire;
    });
    send();
    this.waitUntil(`a write of ${text}`, () => delayed !== undefined);
    return delayed as Wire;
  }

  /** Lets the next write with this text take effect, loses its reply, and returns its connection. */
  loseReply(text: string, send: () => void): Wire {
    let lost: Wire | undefined;
    this.before(text, (wire) => {
      wire.isDeaf = true;
      lost = wire;
    });
    send();
    this.waitUntil(`a write of ${text}`, () => lost !== undefined);
    this.scenario.runFor(100);
    return lost as Wire;
  }
}

/** A proxy in front of a site, for scripted scenarios. */
export class ProxyScenario {
  readonly site: ProxiedSite;
  readonly proxy: RedisProxy;
  readonly log: string[] = [];
  #isClosed = false;

  constructor(site: ProxiedSite = new ProxiedSite(1), options: Partial<ProxyOptions> = {}, settleMs = 100) {
    const { world } = site;
    const random = world.random.stream(`proxy scenario${site.proxies || ""}`);
    site.proxies += 1;
    const env = {
      monotonicMs: () => world.nowMs,
      random32: () => random.below(2 ** 32),
      defer: (work: () => void) => world.after(0, work),
      soon: (work: () => void) => world.after(1, work),
      log: (_level: string, message: string, fields?: object) =>
        void this.log.push(`${message} ${JSON.stringify(fields)}`),
    };
    this.site = site;
    const identity = { id: `proxy-${site.proxies}`, host: "app", listen: "127.0.0.1:6379", version: "1.2.3" };
    this.proxy = new RedisProxy(env, { identity, site, ...options });
    const tick = (): void => {
      if (this.#isClosed) return;
      this.proxy.tick();
      world.after(PROXY_TICK_MS, tick);
    };
    world.after(PROXY_TICK_MS, tick);
    site.scenario.runFor(settleMs);
  }

  /** The node that the proxy uses. */
  get node(): SimHost {
    return this.site.hosts.find(({ name }) => `${name}:6379` === this.proxy.status.node) as SimHost;
  }

  connect(): TestClient {
    const client = new TestClient(this.site);
    client.events = this.proxy.accept(client);
    client.isClosed = client.events === undefined;
    return client;
  }

  /** Stops the proxy, and leaves the site to the next one. */
  close(): void {
    const { site } = this;
    this.#isClosed = true;
    this.proxy.close();
    site.onWrite = site.edit = site.editReply = undefined;
    site.wires.length = 0;
  }

  /** Kills the proxy's node, and waits until the proxy has another and the shards have leaders. */
  killNode(): SimHost {
    const { node } = this;
    node.process?.crash("process");
    this.site.waitUntil("another node", () => this.node !== node && this.proxy.status.isReady);
    this.runFor(1_500);
    return node;
  }

  /** Returns the simulated time that the action takes. */
  timeOf(action: () => void): number {
    const fromMs = this.site.world.nowMs;
    action();
    return this.site.world.nowMs - fromMs;
  }

  runFor(ms: number): void {
    this.site.scenario.runFor(ms);
  }
}
