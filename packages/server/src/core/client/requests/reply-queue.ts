import { assert, CONNECTION_OUTPUT_BYTES_MAX } from "../../base/index.ts";
import { type Reply, replyBytes } from "../../command/index.ts";
import type { PushedMessage } from "../../pubsub/index.ts";
import { ReplyWriter } from "../../resp/index.ts";
import type { ClientSocket } from "./client-socket.ts";
import { LateReply } from "./late-reply.ts";
import { OpenRequest, ReplyPlace } from "./open-request.ts";
import type { ShardOrder } from "./shard-order.ts";

const MIB = 1024 * 1024;
/** Bytes of replies that a client has not read yet; beyond it the connection is not read. */
export const CONNECTION_OUTPUT_BYTES_PAUSE: number = 1 * MIB;

/**
 * What one connection is answered with, in the order of its commands: a place for each command that has no answer yet or
 * waits for older ones, and behind it the writer, from which the socket takes.
 *
 * Reads of a shard run together. If the node has to try one again, those behind it are read again after it; and what
 * would be too much to hold for a client that does not take its replies is thrown away, and read again when there is room.
 */
export class ReplyQueue {
  readonly out: ReplyWriter = new ReplyWriter();
  /** Commands that have no answer yet, or wait for older ones. */
  length = 0;
  /** Bytes of replies that wait for older ones. */
  waitingBytes = 0;
  /** Reads to be executed again, because they were overtaken or their replies were too much to hold. */
  repeats = 0;
  /** The client has not read what it was sent: nothing is taken from it until it has. */
  unread = false;
  /** Places whose replies have not been written, oldest first. */
  #first: ReplyPlace | undefined;
  #last: ReplyPlace | undefined;
  /** Bytes that the system had not taken at the last flush. */
  #pendingBytes = 0;
  /** CLIENT REPLY: so many of the next replies are not sent. */
  #silent = 0;
  /** Messages wait until this place is written: the latest command that may publish, or the latest message that waits. */
  #messagesBehind: ReplyPlace | undefined;
  /** Messages that the running command has published to its own client. */
  readonly #ownMessages: Reply[] = [];
  readonly #socket: ClientSocket;
  readonly #send: (bytes: Uint8Array) => boolean;
  readonly #order: ShardOrder;

  constructor(socket: ClientSocket, order: ShardOrder) {
    this.#socket = socket;
    this.#send = (bytes) => socket.write(bytes);
    this.#order = order;
  }

  get empty(): boolean {
    return this.#first === undefined;
  }

  /** CLIENT REPLY OFF. */
  get isSilent(): boolean {
    return this.#silent === Number.POSITIVE_INFINITY;
  }

  silence(replies: number): void {
    this.#silent = replies;
  }

  place(place: ReplyPlace): void {
    if (this.#last === undefined) this.#first = place;
    else this.#last.next = place;
    this.#last = place;
    this.length += 1;
  }

  /** A reply that is known, behind those that are not. */
  add(reply: Reply): void {
    if (this.#first === undefined) this.#write(reply);
    else this.#wait(reply);
  }

  /** The command in this place may publish. Its client gets the reply before the message, as in Valkey. */
  holdMessagesBehind(place: ReplyPlace): void {
    this.#messagesBehind = place;
  }

  /** Sends a channel's message. In RESP3 it overtakes the replies of commands that cannot have published it. False: it waits. */
  push(message: PushedMessage): boolean {
    // In RESP2, EXEC with SUBSCRIBE in it may be open: the client would take the message for its reply.
    if (this.#messagesBehind !== undefined || (this.#first !== undefined && this.out.resp === 2)) {
      this.#holdMessage(message.reply);
      return false;
    }
    for (const bytes of message.bytes(this.out.resp)) this.out.encoded(bytes);
    return true;
  }

  /** Keeps a message that the client's running command has published, until `endCommand`. */
  pushOwn({ reply }: PushedMessage): void {
    this.waitingBytes += replyBytes(reply);
    this.#ownMessages.push(reply);
  }

  /** The running command has its reply, or a place for it. Its messages follow. */
  endCommand(): void {
    if (this.#ownMessages.length === 0) return;
    for (const reply of this.#ownMessages.splice(0)) {
      this.waitingBytes -= replyBytes(reply);
      // Nothing may wait behind a blocking command.
      if (this.#first === undefined || this.#first instanceof LateReply) this.#write(reply);
      else this.#holdMessage(reply);
    }
  }

  #holdMessage(reply: Reply): void {
    this.#wait(reply);
    this.#messagesBehind = this.#last;
  }

  /** A request has its reply, which is not good or too much to hold: true when it is thrown away and asked for again. */
  dropped(request: OpenRequest): boolean {
    if (request.overtaken) {
      if (request.reply?.type !== "error") {
        request.drop();
        return true;
      }
      // An error tells nothing of the state, so it cannot be older than what an earlier read will see.
      request.overtaken = false;
      this.repeats -= 1;
    } else if (this.#isTooMuch(request)) {
      this.#repeat(request);
      request.drop();
      return true;
    }
    return false;
  }

  /** Whoever has the reply of a read, of so many bytes, has no room for it: it is read again when all before it are answered. */
  postponed(request: OpenRequest, bytes: number): void {
    if (!request.overtaken) this.#repeat(request);
    request.putOff(bytes);
  }

  /** Writes a request's reply, and those that waited for it. False: it waits itself. */
  settled(request: OpenRequest): boolean {
    if (request !== this.#first) {
      this.waitingBytes += replyBytes(request.reply as Reply);
      return false;
    }
    let place: ReplyPlace | undefined = request;
    while (place?.reply !== undefined) {
      if (place !== request) this.waitingBytes -= replyBytes(place.reply);
      this.#write(place.reply);
      this.length -= 1;
      if (place === this.#messagesBehind) this.#messagesBehind = undefined;
      const written: ReplyPlace = place;
      place = written.next;
      // One that has grown old would keep all behind it from the collector.
      written.next = undefined;
    }
    this.#first = place;
    if (place === undefined) this.#last = undefined;
    return true;
  }

  /** The reads of the shard behind this one are read again after it, also those that have their replies. */
  overtake(request: OpenRequest): void {
    for (let place = request.next; place !== undefined; place = place.next) {
      if (!(place instanceof OpenRequest) || place.group !== request.group || place.overtaken) continue;
      if (place.reply?.type === "error") continue;
      assert(!place.write, "a write waits for the reads before it");
      place.overtaken = true;
      // A read whose reply was dropped for its size is among the repeats already.
      if (place.droppedBytes === undefined) this.repeats += 1;
      if (place.reply === undefined) continue;
      this.waitingBytes -= replyBytes(place.reply);
      this.#order.began(place);
      place.drop();
    }
  }

  /** Executes dropped reads again, from the oldest on: all before them are answered. As much as may be held. */
  readAgain(execute: (request: OpenRequest) => void): void {
    let bytes = 0;
    let place = this.#first;
    while (place instanceof OpenRequest && place.droppedBytes !== undefined) {
      bytes += place.droppedBytes;
      if (bytes > CONNECTION_OUTPUT_BYTES_MAX && place !== this.#first) return;
      const { next } = place;
      this.repeats -= 1;
      place.resume();
      execute(place);
      place = next;
    }
  }

  /** The only place has its answer, which is given by `add`. */
  removeOnly(place: ReplyPlace): void {
    assert(place === this.#first && place === this.#last, "nothing was taken behind it");
    this.clear();
  }

  clear(): void {
    this.#first = undefined;
    this.#last = undefined;
    this.#messagesBehind = undefined;
    this.length = 0;
  }

  /** Gives the socket all that was written. How many bytes that was. */
  flush(): number {
    const bytes = this.out.length;
    if (bytes > 0) this.out.drain(this.#send);
    this.#pendingBytes = this.#socket.pendingBytes;
    this.unread = this.#pendingBytes > CONNECTION_OUTPUT_BYTES_PAUSE;
    return bytes;
  }

  /** The client has read everything. */
  drained(): void {
    this.#pendingBytes = 0;
    this.unread = false;
  }

  #wait(reply: Reply): void {
    this.waitingBytes += replyBytes(reply);
    this.place(new ReplyPlace(reply));
  }

  #repeat(request: OpenRequest): void {
    this.repeats += 1;
    this.overtake(request);
  }

  #isTooMuch(request: OpenRequest): boolean {
    if (request.write) return false;
    // What waits for the oldest reply cannot speak against it: it leaves together with it. And a client that may send
    // more is given it, however large: thrown away it would be asked for again at once.
    const oldest = request === this.#first;
    const held = this.out.length + this.#pendingBytes + (oldest ? 0 : this.waitingBytes);
    if (held <= (oldest ? CONNECTION_OUTPUT_BYTES_PAUSE : 0)) return false;
    return held + replyBytes(request.reply as Reply) > CONNECTION_OUTPUT_BYTES_MAX;
  }

  #write(reply: Reply): void {
    // Messages, and what SUBSCRIBE answers, are no replies: as in Redis, CLIENT REPLY does not concern them.
    if (this.#silent === 0 || reply.type === "push" || reply.type === "several") this.out.reply(reply);
    else this.#silent -= 1;
  }
}
