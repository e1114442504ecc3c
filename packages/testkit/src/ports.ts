/**
 * Allocates ports for tests that run in several processes at once. A port that is merely unused is not safe to take,
 * because it may belong to another test's node that has not started yet or is down. Each process therefore reserves
 * blocks of ports. It does so by listening on the block's first port, which the system releases when the process exits.
 */
import { createServer, type Server } from "node:net";

/**
 * The ports are below the ephemeral range (32768 and up on Linux). Otherwise an outgoing connection could take the port
 * of a node that is briefly down.
 */
const FIRST_PORT = 12_000;
const BLOCK_PORTS = 100;
const BLOCKS = 200;
/** A process releases its oldest block beyond this number, so that a long run does not use up all blocks. */
const RESERVED_BLOCKS_MAX = 20;

/** The servers that hold this process' reservations, oldest first. */
const reservations: Server[] = [];
/** The search starts at a random block, so that a process rarely takes over the ports of one that has just exited. */
let nextBlock: number = Math.floor(Math.random() * BLOCKS);
/** The ports of the newest block that have not been allocated: from `next` up to, but not including, `end`. */
let unallocated = { next: 0, end: 0 };
/** Allocations run one at a time, because they share `unallocated`. */
let lastAllocation: Promise<unknown> = Promise.resolve();

/** Returns ports that are free on all loopback addresses, and that no other test receives. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await freePortRange(1));
  return ports;
}

/** Like `freePorts`, but the ports are consecutive. It returns the first one. */
export function freePortRange(count: number): Promise<number> {
  const allocation = lastAllocation.then(() => allocate(count));
  lastAllocation = Promise.allSettled([allocation]);
  return allocation;
}

async function allocate(count: number): Promise<number> {
  if (count >= BLOCK_PORTS) throw new Error(`at most ${BLOCK_PORTS - 1} consecutive ports can be allocated`);
  let blocksTried = 0;
  for (let found = 0; found < count; ) {
    if (unallocated.next < unallocated.end) {
      found = (await isFree(unallocated.next++)) ? found + 1 : 0;
    } else if (blocksTried++ < BLOCKS) {
      await tryReserveNextBlock();
      found = 0;
    } else {
      throw new Error(`there are no ${count} consecutive free ports in ${BLOCKS} blocks from port ${FIRST_PORT} on`);
    }
  }
  return unallocated.next - count;
}

async function tryReserveNextBlock(): Promise<void> {
  const first = FIRST_PORT + nextBlock * BLOCK_PORTS;
  nextBlock = (nextBlock + 1) % BLOCKS;
  const reservation = await tryListen("127.0.0.1", first);
  if (reservation === undefined) return;
  reservations.push(reservation.unref());
  if (reservations.length > RESERVED_BLOCKS_MAX) reservations.shift()?.close();
  unallocated = { next: first + 1, end: first + BLOCK_PORTS };
}

async function isFree(port: number): Promise<boolean> {
  const server = await tryListen("0.0.0.0", port);
  if (server === undefined) return false;
  await new Promise((resolve) => server.close(resolve));
  return true;
}

/** Returns undefined if the port is in use. */
function tryListen(host: string, port: number): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error: NodeJS.ErrnoException) =>
      error.code === "EADDRINUSE" ? resolve(undefined) : reject(error),
    );
    server.listen({ host, port, exclusive: true }, () => resolve(server));
  });
}
