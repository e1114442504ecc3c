import { expect, test } from "vitest";
import { ADMISSION_LIMITS, type ScheduledWork } from "../../core/execution/admission/index.ts";
import { HandshakeQueue, type QueuedHandshake } from "./handshake-queue.ts";
import { TLS_HANDSHAKES_MAX, TLS_HANDSHAKES_PER_ADDRESS_MAX } from "./limits.ts";

class Host {
  #nowMs = 0;
  readonly #handshakeMs: number;
  readonly #requested: ScheduledWork[] = [];
  readonly #started: QueuedHandshake[] = [];
  readonly queue = new HandshakeQueue(() => this.#nowMs);

  constructor(handshakeMs: number) {
    this.#handshakeMs = handshakeMs;
    this.queue.runUnder({ enqueue: (work) => void this.#requested.push(work) });
  }

  /** As in Node.js, the time of a handshake passes in a later callback. */
  add(count: number, address: string, portName = "RESP"): QueuedHandshake[] {
    return Array.from({ length: count }, () => {
      const start = (): void => {
        this.#started.push(handshake);
        process.nextTick(() => (this.#nowMs += this.#handshakeMs));
      };
      const handshake = { portName, address, start };
      this.queue.add(handshake);
      return handshake;
    });
  }

  /** Returns the handshakes that the iteration has started. */
  async iterate(): Promise<QueuedHandshake[]> {
    for (const work of this.#requested.splice(0)) work.runTimeSlice(Number.POSITIVE_INFINITY);
    // The second turn has a poll phase, wherever the first began.
    for (let turn = 0; turn < 2; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    return this.#started.splice(0);
  }
}

test("each iteration starts handshakes for one time slice, in order, except those that have ended", async () => {
  const host = new Host(ADMISSION_LIMITS.iterationMs / 4);
  const [gone, ...rest] = host.add(7, "a");
  host.queue.remove(gone as QueuedHandshake);
  expect(await host.iterate()).toEqual(rest.slice(0, 4));
  expect(await host.iterate()).toEqual(rest.slice(4));
  expect(await host.iterate()).toEqual([]);
});

test("a crowd does not delay the handshakes of another port or address", async () => {
  const host = new Host(ADMISSION_LIMITS.iterationMs / 4);
  host.add(5_000, "a");
  const others = [...host.add(1, "a", "HTTP"), ...host.add(1, "b")];
  expect((await host.iterate()).slice(1, 3)).toEqual(others);
});

test("beyond the limits on started handshakes, the others wait for those to end", async () => {
  const host = new Host(0);
  const ofA = host.add(TLS_HANDSHAKES_MAX, "a");
  expect((await host.iterate()).length).toBe(TLS_HANDSHAKES_PER_ADDRESS_MAX);
  host.queue.remove(ofA[0] as QueuedHandshake);
  expect(await host.iterate()).toEqual([ofA[TLS_HANDSHAKES_PER_ADDRESS_MAX]]);
  const ofB = host.add(TLS_HANDSHAKES_PER_ADDRESS_MAX, "b");
  expect((await host.iterate()).length).toBe(ofB.length);
  const ofC = host.add(2, "c");
  expect(await host.iterate()).toEqual([]);
  host.queue.remove(ofB[0] as QueuedHandshake);
  expect(await host.iterate()).toEqual([ofC[0]]);
});
