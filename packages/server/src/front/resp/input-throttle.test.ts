import { Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { INPUT_ITERATION_BYTES_MAX, INPUT_ITERATION_SOCKETS_MAX } from "../../core/base/index.ts";
import { acceptSlices } from "../../platform/accept-slices.ts";
import { InputThrottle, type ThrottledSocket } from "./input-throttle.ts";
import { TcpClientSocket } from "./socket.ts";
import { SocketWork } from "./socket-work.ts";

class FakeSocket implements ThrottledSocket {
  waits = false;

  throttle(): void {
    expect(this.waits).toBe(false);
    this.waits = true;
  }

  unthrottle(): void {
    expect(this.waits).toBe(true);
    this.waits = false;
  }
}

const CHUNK_BYTES = 64 * 1024;
const sockets = (count: number): FakeSocket[] => Array.from({ length: count }, () => new FakeSocket());

test("above the input limit of an iteration, sockets are paused, and later resumed in FIFO order", async () => {
  const inflow = new InputThrottle();
  const fit = sockets(INPUT_ITERATION_BYTES_MAX / CHUNK_BYTES);
  for (const socket of fit) inflow.countInput(socket, CHUNK_BYTES);
  const late = sockets(2 * INPUT_ITERATION_SOCKETS_MAX + 1);
  for (const socket of late) {
    inflow.countInput(socket, CHUNK_BYTES);
    // One more chunk had already been read.
    inflow.countInput(socket, CHUNK_BYTES);
  }
  expect(fit.some(({ waits }) => waits)).toBe(false);
  const waiting = (): number => late.filter(({ waits }) => waits).length;
  expect(waiting()).toBe(late.length);
  await setImmediate();
  expect(late.findIndex(({ waits }) => waits)).toBe(INPUT_ITERATION_SOCKETS_MAX);
  await setImmediate();
  expect(waiting()).toBe(1);
  await setImmediate();
  expect(waiting()).toBe(0);
});

test("while connections are accepted, a socket with large chunks waits for the end of the time slice", async () => {
  const inflow = new InputThrottle();
  const socket = new FakeSocket();
  acceptSlices.onAccept();
  inflow.countInput(socket, CHUNK_BYTES);
  expect(socket.waits).toBe(true);
  await setImmediate();
  await setImmediate();
  expect(socket.waits).toBe(false);
});

test("small commands are never kept waiting", () => {
  const inflow = new InputThrottle();
  const [large, small] = sockets(2) as [FakeSocket, FakeSocket];
  inflow.countInput(large, INPUT_ITERATION_BYTES_MAX + 1);
  inflow.countInput(small, 100);
  expect([large.waits, small.waits]).toEqual([true, false]);
});

test("a socket is read only if neither the throttle nor its connection has paused it", () => {
  const socket = new Socket();
  const client = new TcpClientSocket(socket, new SocketWork());
  client.pause();
  client.throttle();
  client.unthrottle();
  expect(socket.isPaused()).toBe(true);
  client.throttle();
  client.resume();
  expect(socket.isPaused()).toBe(true);
  client.unthrottle();
  expect(socket.isPaused()).toBe(false);
  socket.destroy();
});
