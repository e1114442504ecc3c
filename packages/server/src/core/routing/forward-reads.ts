import { type GroupId, LEVEL_FIRST, type NodeId, REQUEST_MS_MAX } from "../base/index.ts";
import { errorReply, INDETERMINATE, type Reply } from "../command/index.ts";
import { originAt } from "../machine/index.ts";
import type { Answer, Forward } from "../messages/index.ts";
import type { Request, Rerouted } from "../replica/index.ts";
import { FORWARD_OVERTAKEN_MS, FORWARD_RETRY_MS } from "./limits.ts";
import type { RoutingSite } from "./site.ts";

export type ForwardSite = Pick<RoutingSite, "env" | "numbers" | "hints" | "upgrade">;
/** Gives a command to a node, which may be this one. */
export type Deliver = (to: NodeId, forward: Forward) => void;
/** Takes requests that certainly had no effect, to find another way for them. */
export type Requeue = (group: GroupId, items: readonly Rerouted[]) => void;

const TIMED_OUT: Reply = errorReply("CLUSTERDOWN", "The read could not be confirmed in time");

interface Read extends Rerouted {
  readonly group: GroupId;
  readonly target: NodeId;
  /** Ids of its attempts, in order. */
  attempts: readonly number[];
  /** When it was last sent. */
  sentMs: number;
}

/** Reads of one group that are under way. */
interface GroupReads {
  /** In the order in which they came. */
  open: Set<Read>;
  /** When an answer last came, ... */
  heardMs: number;
  /** ... and when the youngest read that has one was sent. */
  answeredSentMs: number;
}

/**
 * Reads of this node's clients for shards that another node leads. A read has no effect, so when the leader changed or the
 * link broke its attempts are forgotten and it goes back to the router, in the order in which the reads came. When only its
 * answer does not come, the same leader is asked again, and either answer will do: both are of after the client asked.
 *
 * So are writes that their clients number themselves: it does no harm to send them twice. But they may have had an effect, so they do not
 * go back: the client is told that the outcome is not known, and sends them again.
 */
export class ForwardReads {
  readonly #site: ForwardSite;
  readonly #deliver: Deliver;
  readonly #returned: Requeue;
  readonly #hold: (item: Rerouted, sign: 1 | -1) => void;
  #byId: Map<number, Read> = new Map();
  /** A leader that changes must not cost a walk over all reads. */
  #groups: Map<GroupId, GroupReads> = new Map();
  /** In the order in which they came back. */
  #givenBack: Map<GroupId, Read[]> = new Map();

  /** `hold`: counts what is under way. */
  constructor(site: ForwardSite, deliver: Deliver, requeue: Requeue, hold: (item: Rerouted, sign: 1 | -1) => void) {
    this.#site = site;
    this.#deliver = deliver;
    this.#returned = requeue;
    this.#hold = hold;
  }

  send(group: GroupId, target: NodeId, request: Request, args: readonly Uint8Array[], bornMs: number): void {
    const read: Read = { group, target, request, args, bornMs, attempts: [], sentMs: 0 };
    this.#hold(read, 1);
    let reads = this.#groups.get(group);
    if (reads === undefined) {
      reads = { open: new Set(), heardMs: Number.NEGATIVE_INFINITY, answeredSentMs: Number.NEGATIVE_INFINITY };
      this.#groups.set(group, reads);
    }
    reads.open.add(read);
    this.#attempt(read);
  }

  #attempt(read: Read): void {
    const id = this.#site.numbers.next();
    read.attempts = read.attempts.length === 0 ? [id] : [...read.attempts, id];
    read.sentMs = this.#site.env.monotonicMs();
    this.#byId.set(id, read);
    const { group, target, args } = read;
    const { client, slot, spec, traced } = read.request;
    const origin =
      read.request.origin && originAt(this.#site.upgrade.levelOf(target) ?? LEVEL_FIRST, read.request.origin);
    const of = typeof client === "number" ? client : undefined;
    this.#deliver(target, { id, group, opcode: spec.opcode, slot, origin, client: of, args, traced });
  }

  /** False: no answer to a read that is waited for. */
  onAnswer(answer: Answer): boolean {
    const read = this.#byId.get(answer.id);
    if (read === undefined) return false;
    this.#take(read);
    const reads = this.#groups.get(read.group);
    if (reads !== undefined) {
      reads.heardMs = this.#site.env.monotonicMs();
      reads.answeredSentMs = Math.max(reads.answeredSentMs, read.sentMs);
    }
    const { request } = read;
    if (answer.reply !== undefined) {
      // Later reads of the client may have overtaken a later attempt, not the first.
      if (answer.late === true || answer.id !== read.attempts[0]) request.retried?.();
      request.complete(answer.reply);
    } else if (answer.tooLargeBytes !== undefined && request.postpone !== undefined) {
      request.postpone(answer.tooLargeBytes);
    } else {
      this.#giveBack(read);
    }
    return true;
  }

  /** Once a pass: those that came back since go to the router together, which may have thousands before them. */
  returnGivenBack(): void {
    if (this.#givenBack.size === 0) return;
    const givenBack = this.#givenBack;
    this.#givenBack = new Map();
    for (const [group, reads] of givenBack) this.#returned(group, reads);
  }

  #giveBack(read: Read): void {
    // An earlier attempt may have arrived elsewhere.
    if (read.request.origin !== undefined && read.attempts.length > 1) return read.request.complete(INDETERMINATE);
    const reads = this.#givenBack.get(read.group);
    if (reads === undefined) this.#givenBack.set(read.group, [read]);
    else reads.push(read);
  }

  /** What was sent to another node than the one that leads now: it might answer later than what is sent to the new one. */
  retarget(group: GroupId): void {
    const reads = this.#groups.get(group);
    if (reads === undefined) return;
    const leader = this.#site.hints.reachableLeader(group);
    this.#requeue(group, reads, (read) => read.target !== leader);
  }

  onLinkDown(node: NodeId): void {
    for (const [group, reads] of this.#groups) this.#requeue(group, reads, (read) => read.target === node);
  }

  tick(): void {
    const now = this.#site.env.monotonicMs();
    // Tables in which all comes and goes are made anew now and then (docs/inside/speed.md).
    this.#byId = new Map(this.#byId);
    this.#groups = new Map(this.#groups);
    for (const [group, reads] of this.#groups) {
      reads.open = new Set(reads.open);
      this.#expire(reads, now - REQUEST_MS_MAX);
      this.retarget(group);
      for (const read of reads.open) {
        if (!isLost(read, reads, now)) continue;
        this.#attempt(read);
      }
    }
  }

  #expire({ open }: GroupReads, bornBeforeMs: number): void {
    for (const read of open) {
      if (read.bornMs > bornBeforeMs) continue;
      this.#take(read);
      read.request.complete(read.request.origin === undefined ? TIMED_OUT : INDETERMINATE);
    }
  }

  #requeue(group: GroupId, { open }: GroupReads, which: (read: Read) => boolean): void {
    const taken: Read[] = [];
    for (const read of open) {
      if (!which(read)) continue;
      this.#take(read);
      // A write may have taken effect, and only its client sends it again: from the router it could be refused as not done.
      if (read.request.origin === undefined) taken.push(read);
      else read.request.complete(INDETERMINATE);
    }
    if (taken.length > 0) this.#returned(group, taken);
  }

  #take(read: Read): void {
    for (const id of read.attempts) this.#byId.delete(id);
    const { open } = this.#groups.get(read.group) as GroupReads;
    open.delete(read);
    if (open.size === 0) this.#groups.delete(read.group);
    this.#hold(read, -1);
  }
}

/**
 * Links lose messages: nothing is heard, or reads that were sent much later have their answers. It may as well be that its
 * turn has not come; then the answer to the first attempt is the one that counts.
 */
function isLost(read: Read, { heardMs, answeredSentMs }: GroupReads, nowMs: number): boolean {
  const silentMs = nowMs - Math.max(read.sentMs, heardMs);
  return silentMs >= FORWARD_RETRY_MS || answeredSentMs - read.sentMs >= FORWARD_OVERTAKEN_MS;
}
