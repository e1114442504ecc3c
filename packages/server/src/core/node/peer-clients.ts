import { type NodeId, TICK_MS } from "../base/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import type { CurrentMap } from "../replication/cluster/index.ts";
import { encodeQuery, MessageTag, type QueryMessage } from "../replication/messages/index.ts";
import { QUERY_REPLY_BYTES_MAX } from "./peer-queries.ts";
import { QUIESCENT_TICK_INTERVAL } from "./tick-schedule.ts";
import type { UniqueNumbers } from "./unique-numbers.ts";

/** The link to a host that has vanished goes down before this time, so such a host fails no query. */
export const CLIENT_QUERY_MS_MAX = 7_000;
/** A node that takes longer is not waited for again until it replies, so a hanging node delays publishers only once. */
export const PUBLISH_COUNT_MS_MAX = 1_000;
/** A longer gap between two ticks is a stall of this process, after which the replies may still wait in the sockets. */
const STALL_MS: number = 2 * QUIESCENT_TICK_INTERVAL * TICK_MS;

/** `silent` has the nodes that are still connected, but have not replied in time. */
type Completion = (answers: readonly unknown[], silent: ReadonlySet<NodeId>) => void;

/** Returns undefined for a query that is meant for another answerer. */
type Answerer = (query: unknown) => unknown;

interface Round {
  readonly awaited: Set<NodeId>;
  readonly answers: unknown[];
  untilMs: number;
  /** Only one stall extends a round. */
  isExtended?: true;
  readonly done: Completion;
}

interface PeerClientsDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "requestIteration" | "monotonicMs">;
  readonly links: Pick<PeerLinks, "send" | "isUp">;
  readonly map: CurrentMap;
  readonly numbers: Pick<UniqueNumbers, "next">;
}

export type PeerClientsApi = Pick<PeerClients, "answerWith" | "obstacle" | "ask">;

/**
 * Asks other nodes about their clients, for `respPortMode: single`, scripts and cursors. A node without a link is left
 * out: it has usually stopped, and in any case its subscribers get no messages from here.
 */
export class PeerClients {
  readonly #deps: PeerClientsDependencies;
  readonly #rounds = new Map<number, Round>();
  readonly #late = new Set<NodeId>();
  /** A node that is still starting has no clients, and replies null. */
  readonly #answerers: Answerer[] = [];
  #tickedMs: number | undefined;

  constructor(deps: PeerClientsDependencies) {
    this.#deps = deps;
  }

  answerWith(answerer: Answerer): void {
    this.#answerers.push(answerer);
  }

  /** Returns the reason why `ask` would miss clients, if there is one. */
  obstacle(): string | undefined {
    const { nodes } = this.#deps.map.current;
    if (!nodes.has(this.#deps.self)) return "this node is not a member of the cluster";
    const peers = this.#connectedPeers();
    if (2 * (peers.length + 1) < nodes.size) return `this node reaches only ${peers.length + 1} of ${nodes.size} nodes`;
    return undefined;
  }

  /** Sends a JSON value to the peers, or `only` to some. Returns false, and never calls `done`, if none is to be awaited. */
  ask(query: unknown, done: Completion, only?: readonly NodeId[], msMax: number = CLIENT_QUERY_MS_MAX): boolean {
    const { numbers, links, env } = this.#deps;
    const peers = this.#connectedPeers().filter((node) => only?.includes(node) !== false);
    const id = numbers.next();
    const message = encodeQuery(MessageTag.clientQuery, { id, body: query });
    for (const node of peers) links.send(node, message, QUERY_REPLY_BYTES_MAX);
    env.requestIteration();
    return this.#await(id, peers, msMax, done);
  }

  /** Collects the replies to a pub/sub message that has been sent with this id. The result is like that of `ask`. */
  awaitDeliveries(id: number, done: Completion): boolean {
    const peers = this.#connectedPeers().filter((node) => !this.#late.has(node));
    return this.#await(id, peers, PUBLISH_COUNT_MS_MAX, done);
  }

  onQuery(from: NodeId, { id, body }: QueryMessage): void {
    let answer: unknown;
    for (const answerer of this.#answerers) answer ??= answerer(body);
    this.reply(from, id, answer ?? null);
  }

  onReply(from: NodeId, { id, body }: QueryMessage): void {
    this.#late.delete(from);
    const round = this.#rounds.get(id);
    if (round?.awaited.delete(from) !== true) return;
    if (body !== null) round.answers.push(body);
    if (round.awaited.size === 0) this.#end(id, round);
  }

  linkDown(node: NodeId): void {
    this.#late.delete(node);
    for (const id of this.#rounds.keys()) this.onReply(node, { id, body: null });
  }

  tick(nowMs: number): void {
    const hasStalled = nowMs - (this.#tickedMs ?? nowMs) > STALL_MS;
    this.#tickedMs = nowMs;
    for (const [id, round] of this.#rounds) {
      if (nowMs < round.untilMs) continue;
      if (hasStalled && round.isExtended !== true) {
        round.untilMs = nowMs + STALL_MS;
        round.isExtended = true;
      } else this.#end(id, round);
    }
  }

  reply(to: NodeId, id: number, body: unknown): void {
    const reply = encodeQuery(MessageTag.clientReply, { id, body });
    if (reply.length <= QUERY_REPLY_BYTES_MAX) this.#deps.links.send(to, reply, QUERY_REPLY_BYTES_MAX);
    else this.reply(to, id, { error: `a node's reply exceeds ${QUERY_REPLY_BYTES_MAX} bytes; ask for less` });
  }

  #await(id: number, peers: readonly NodeId[], msMax: number, done: Completion): boolean {
    if (peers.length === 0) return false;
    this.#rounds.set(id, { awaited: new Set(peers), answers: [], untilMs: this.#deps.env.monotonicMs() + msMax, done });
    return true;
  }

  #end(id: number, { awaited, answers, done }: Round): void {
    this.#rounds.delete(id);
    for (const node of awaited) this.#late.add(node);
    done(answers, awaited);
  }

  #connectedPeers(): NodeId[] {
    const { self, map, links } = this.#deps;
    return [...map.current.nodes.keys()].filter((node) => node !== self && links.isUp(node));
  }
}
