import { TICK_MS } from "../base/index.ts";
import type { Env, Network } from "../env/index.ts";
import type { JoinReply, JoinRequest } from "../replication/cluster/index.ts";
import { parseSeed } from "./seeds.ts";
import { type PeerAddress, PeerStream, type StreamOwner } from "./stream.ts";

/** Sends a join request for a new data directory to several addresses, and collects the replies. */
export class JoinClient implements StreamOwner {
  readonly #joinRequest: JoinRequest;
  readonly #done: (replies: readonly JoinReply[]) => void;
  readonly #streams: Set<PeerStream> = new Set();
  readonly #replies: JoinReply[] = [];
  #nowMs = 0;
  #isDone = false;

  /** `done` receives the replies that arrived before the handshake timeout. It is never called from the constructor. */
  constructor(
    env: Env,
    network: Pick<Network, "dial">,
    addresses: readonly string[],
    joinRequest: JoinRequest,
    done: (replies: readonly JoinReply[]) => void,
  ) {
    this.#joinRequest = joinRequest;
    this.#done = done;
    for (const address of addresses.map(parseSeed)) this.#dial(env, network, address);
  }

  #dial(env: Env, network: Pick<Network, "dial">, { host, port }: PeerAddress): void {
    const stream = new PeerStream(env, this, this.#nowMs, { host, port, expected: undefined });
    this.#streams.add(stream);
    stream.attach(network.dial(host, port, stream));
  }

  /** Call every TICK_MS. */
  tick(): void {
    this.#nowMs += TICK_MS;
    for (const stream of this.#streams) if (stream.checkTimeouts(this.#nowMs) !== undefined) this.#end(stream);
    this.#finishIfAllEnded();
  }

  onOpen(stream: PeerStream): void {
    stream.startedMs = this.#nowMs;
    stream.sendJoinRequest(this.#joinRequest);
  }

  onJoinReply(stream: PeerStream, reply: JoinReply): void {
    this.#replies.push(reply);
    this.#end(stream);
  }

  onEnd(stream: PeerStream): void {
    this.#end(stream);
  }

  /** The peer speaks another protocol, or another version of this one, so it contributes no reply. */
  onBroken(stream: PeerStream): void {
    this.#end(stream);
  }

  onRefusal(stream: PeerStream): void {
    this.#end(stream);
  }

  onHello(stream: PeerStream): void {
    this.#end(stream);
  }

  onJoinRequest(stream: PeerStream): void {
    this.#end(stream);
  }

  onGossip(): void {}
  onMessage(): void {}
  onDrain(): void {}

  #end(stream: PeerStream): void {
    stream.close();
    this.#streams.delete(stream);
    this.#finishIfAllEnded();
  }

  #finishIfAllEnded(): void {
    if (this.#isDone || this.#streams.size > 0) return;
    this.#isDone = true;
    this.#done(this.#replies);
  }
}
