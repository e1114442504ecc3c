import type { User } from "../../access/index.ts";
import { assert, type GroupId, type Slot } from "../../base/index.ts";
import { type CommandSpec, type Reply, replyBytes } from "../../command/index.ts";
import type { CostedRequest } from "../../dispatch/index.ts";
import type { CommandOrigin } from "../../machine/index.ts";
import { type CommandStatistics, recordReply, type Sender, type TimedRequest } from "../../statistics/index.ts";

/** A reply's place in the order of its connection. */
export class ReplyPlace {
  reply: Reply | undefined;
  /** The place behind this one. */
  next: ReplyPlace | undefined;

  constructor(reply: Reply | undefined) {
    this.reply = reply;
    this.next = undefined;
  }
}

/** Whose request it is, and who is told that it is answered. */
export interface RequestOwner extends Sender {
  readonly id: number;
  /** The client has gone. */
  readonly closed: boolean;
  /** The client is told to go to a shard's leader (MOVED). */
  readonly redirect: boolean;
  /** Any replica's answer will do. */
  readonly stale: boolean;
  settled(request: OpenRequest): void;
  /** The node tries this read again. */
  retried(request: OpenRequest): void;
  /** Nobody had room for this read's reply of so many bytes. */
  postponed(request: OpenRequest, bytes: number): void;
}

/** A command on its way through the node. One small object a command: everything else on the way is reused. */
export class OpenRequest extends ReplyPlace implements CostedRequest, TimedRequest {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  readonly slot: Slot;
  readonly redirect: boolean;
  readonly stale: boolean;
  readonly group: GroupId;
  readonly write: boolean;
  /** Under which the client may send it again, if it is a write that it numbered. */
  origin: CommandOrigin | undefined = undefined;
  /** When the command arrived, as `CommandTimer` tells it. */
  readonly arrivedUs: number;
  /** What it costs, if it is a write that costs much: see `NodeApi.costOf`. */
  cost = 0;
  /** The command is in the statistics, or will be with the end of this pass. */
  counted = false;
  /** An earlier read of the shard may happen later than this one's reply, which is therefore not good: see `drop`. */
  overtaken = false;
  /** Size of a reply that was too much to hold: the request waits to be executed again. Undefined: it does not. */
  droppedBytes: number | undefined;
  /** See `Request.traced`. */
  traced = false;
  readonly owner: RequestOwner;

  constructor(
    owner: RequestOwner,
    spec: CommandSpec,
    args: readonly Uint8Array[],
    slot: Slot,
    group: GroupId,
    write: boolean,
    arrivedUs: number,
  ) {
    super(undefined);
    this.spec = spec;
    this.args = args;
    this.slot = slot;
    this.redirect = owner.redirect;
    this.stale = owner.stale;
    this.group = group;
    this.write = write;
    this.arrivedUs = arrivedUs;
    this.droppedBytes = undefined;
    this.owner = owner;
  }

  get client(): number {
    return this.owner.id;
  }

  get unwanted(): boolean {
    return this.owner.closed || this.overtaken;
  }

  /** It is a script or an EXEC, so it may call further commands, PUBLISH among them. */
  get mayRunScripts(): boolean {
    return this.spec.hidesKeys === true || this.spec.commandsIn !== undefined;
  }

  /** The command as its client sent it, which rules name. */
  get sent(): CommandSpec {
    return this.spec;
  }

  /** The user by whose rules its parts were checked, when it stands for several commands; undefined: it is one. */
  get checkedFor(): User | undefined {
    return undefined;
  }

  /** Throws its reply away; the request stays open. Reads only. */
  drop(): void {
    assert(!this.write && this.reply !== undefined, "only a read can be had again");
    this.droppedBytes = replyBytes(this.reply);
    this.reply = undefined;
  }

  /** Has not got its reply, which has so many bytes; stays open. */
  putOff(bytes: number): void {
    assert(!this.write && this.reply === undefined, "a read is put off instead of completed");
    this.droppedBytes = bytes;
  }

  /** Gives the statistics what they make of the reply. */
  count(statistics: CommandStatistics, durationUs: number): void {
    recordReply(statistics, this.spec, this.reply as Reply, durationUs);
  }

  /** The read is about to be executed again. */
  resume(): void {
    this.droppedBytes = undefined;
    this.overtaken = false;
  }

  retried(): void {
    this.owner.retried(this);
  }

  postpone(bytes: number): void {
    this.owner.postponed(this, bytes);
  }

  complete(reply: Reply): void {
    assert(this.reply === undefined, "a request is completed once");
    this.reply = reply;
    this.owner.settled(this);
  }
}
