import { assert, SeededRandom } from "../../base/index.ts";
import type { CloseReason, Connection, ConnectionHandler, Network } from "../../env/index.ts";

/**
 * In-memory byte streams that behave like TCP: ordered, split at arbitrary points, and complete unless the connection
 * closes. All events pass through one queue, in an order that depends only on the seed.
 *
 * Faults: `kill` (the process exits: streams close and dials are refused), `unplug` (the host vanishes: nothing is
 * delivered, and both ends consider their streams open), `stall` (the process stops reading), `closePort`, `reset`
 * and `separate`.
 */
export class MemoryWorld {
  readonly #random: SeededRandom;
  readonly #hosts = new Map<string, MemoryHost>();
  readonly #separated = new Set<string>();
  #events: (() => void)[] = [];
  /** Streams are split into chunks of 1 to `pieceBytesMax` bytes. */
  pieceBytesMax = 64 * 1024;
  /** The number of bytes that a stream buffers before the other end reads. */
  bufferBytes = 256 * 1024;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  random32(): number {
    return this.#random.u32();
  }

  /** The network of a process that listens on `host:port`. Replaces one that was killed there. */
  bind(host: string, port: number): Network {
    const address = `${host}:${port}`;
    assert(!this.#hosts.get(address)?.alive, "an address has one process");
    const bound = new MemoryHost(this, address);
    this.#hosts.set(address, bound);
    return bound;
  }

  kill(address: string): void {
    const host = this.#host(address);
    host.alive = false;
    for (const end of host.ends) end.cut();
  }

  unplug(address: string): void {
    this.#host(address).unplugged = true;
  }

  /** Delivers the data sent in the meantime, unless an end was closed. */
  plugIn(address: string): void {
    const host = this.#host(address);
    host.unplugged = false;
    for (const end of host.ends) {
      end.transmit();
      end.other?.transmit();
    }
  }

  /** Adds another address for the same process, like a second host name. */
  alias(address: string, of: string): void {
    this.#hosts.set(address, this.#host(of));
  }

  /** The process keeps running but accepts no more connections. */
  closePort(address: string): void {
    this.#host(address).accept = undefined;
  }

  /** Closes the streams that one process dialed to another, as a router might. */
  reset(from: string, to: string): void {
    for (const end of this.#host(from).ends) {
      if (end.remote !== to) continue;
      end.other?.end("ended");
      end.end("ended");
    }
  }

  /** Drops all packets between two processes, until `rejoin`. */
  separate(one: string, other: string): void {
    this.#separated.add(`${one} ${other}`).add(`${other} ${one}`);
  }

  rejoin(): void {
    this.#separated.clear();
    for (const host of this.#hosts.values()) for (const end of host.ends) end.transmit();
  }

  areSeparated(one: string, other: string): boolean {
    return this.#separated.has(`${one} ${other}`);
  }

  stall(address: string): void {
    this.#host(address).stalled = true;
  }

  unstall(address: string): void {
    const host = this.#host(address);
    host.stalled = false;
    for (const end of host.ends) end.other?.transmit();
  }

  /** Runs until no event is pending. */
  run(): void {
    for (let steps = 0; this.#events.length > 0; steps += 1) {
      assert(steps < 1_000_000, "the network becomes idle");
      const events = this.#events;
      this.#events = [];
      for (const event of events) event();
    }
  }

  /** The number of connections that the process has tried to open. */
  dialsBy(address: string): number {
    return this.#host(address).dials;
  }

  // --- for hosts and connections

  later(event: () => void): void {
    this.#events.push(event);
  }

  find(address: string): MemoryHost | undefined {
    return this.#hosts.get(address);
  }

  piece(): number {
    return 1 + this.#random.below(this.pieceBytesMax);
  }

  #host(address: string): MemoryHost {
    const host = this.#hosts.get(address);
    assert(host !== undefined, "the address was bound");
    return host;
  }
}

class MemoryHost implements Network {
  readonly world: MemoryWorld;
  readonly address: string;
  alive = true;
  unplugged = false;
  stalled = false;
  dials = 0;
  readonly ends = new Set<MemoryConnection>();
  accept: ((connection: Connection) => ConnectionHandler) | undefined;

  constructor(world: MemoryWorld, address: string) {
    this.world = world;
    this.address = address;
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    this.accept = accept;
  }

  dial(host: string, port: number, handler: ConnectionHandler): Connection {
    const address = `${host}:${port}`;
    this.dials += 1;
    const here = new MemoryConnection(this, address);
    here.handler = handler;
    this.world.later(() => this.#connect(here, this.world.find(address)));
    return here;
  }

  #connect(here: MemoryConnection, target: MemoryHost | undefined): void {
    // There is no reply, so the dialer must time out.
    if (here.closed || this.unplugged || target?.unplugged || this.world.areSeparated(this.address, here.remote))
      return;
    if (target === undefined || !target.alive || target.accept === undefined) {
      here.end(target === undefined ? "failed" : "refused");
      return;
    }
    // The kernel of a stalled process still accepts the connection, but no data follows.
    const there = new MemoryConnection(target, this.address);
    here.other = there;
    there.other = here;
    there.handler = target.accept(there);
    this.world.later(() => {
      if (!here.closed) here.handler?.onOpen();
    });
  }
}

/** One end of a stream, with the bytes that it has sent and that are still in flight. */
class MemoryConnection implements Connection {
  readonly remote: string;
  handler: ConnectionHandler | undefined;
  other: MemoryConnection | undefined;
  /** True once the handler must receive no more events. */
  closed = false;
  readonly #host: MemoryHost;
  readonly #sent: Uint8Array[] = [];
  #sentBytes = 0;
  #full = false;
  #moving = false;
  #paused = false;
  /** The other end is notified of the close after the last byte. */
  #finished = false;

  constructor(host: MemoryHost, remote: string) {
    this.#host = host;
    this.remote = remote;
    host.ends.add(this);
  }

  write(bytes: Uint8Array): boolean {
    assert(this.other !== undefined, "a connection is written to when it is open");
    assert(!this.#full && !this.closed, "nothing is written before the drain, nor after the end");
    // The kernel's copy. It exposes a caller that modifies bytes while the connection still uses them.
    this.#sentBytes += bytes.length;
    this.#full = this.#sentBytes > this.#host.world.bufferBytes;
    this.#sent.push(this.#full ? bytes : bytes.slice());
    this.transmit();
    return !this.#full;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.other?.transmit();
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.#finished = true;
    this.#host.ends.delete(this);
    this.transmit();
  }

  /** The process has exited, so the bytes in flight are lost. */
  cut(): void {
    this.closed = true;
    this.#finished = true;
    this.#sent.length = 0;
    this.#host.ends.delete(this);
    this.transmit();
  }

  end(reason: CloseReason): void {
    if (this.closed) return;
    this.closed = true;
    this.#host.ends.delete(this);
    this.handler?.onClose(reason);
  }

  transmit(): void {
    if (this.#moving || this.other === undefined) return;
    this.#moving = true;
    this.#host.world.later(() => {
      this.#moving = false;
      this.#move();
    });
  }

  #move(): void {
    const other = this.other as MemoryConnection;
    if (this.#host.unplugged || other.#host.unplugged || other.#host.stalled || other.#paused) return;
    if (this.#host.world.areSeparated(this.#host.address, other.#host.address)) return;
    const first = this.#sent.shift();
    if (first === undefined) {
      if (this.#finished) other.end("ended");
      else this.#drained();
      return;
    }
    const piece = first.slice(0, this.#host.world.piece());
    if (piece.length < first.length) this.#sent.unshift(first.subarray(piece.length));
    this.#sentBytes -= piece.length;
    if (!other.closed) other.handler?.onData(piece);
    // Overwrite the chunk, so that a handler that kept a view of it sees garbage.
    piece.fill(0xee);
    this.transmit();
  }

  #drained(): void {
    if (!this.#full || this.closed) return;
    this.#full = false;
    this.handler?.onDrain();
  }
}
