import { createServer } from "node:net";

/**
 * The ports are below the ephemeral range (32768 and up on Linux). Otherwise an outgoing connection could take the port
 * of a node that is briefly down.
 */
const FROM = 12_000;
const COUNT = 20_000;
/**
 * Each process allocates ports sequentially from a random start. Independently random ports would more often collide
 * with those of another test's cluster, which look free before its nodes start and while they are down.
 */
let next: number = Math.floor(Math.random() * COUNT);

/** Returns ports that are free on all loopback addresses. No port is returned twice until the range wraps around. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = FROM + next;
    next = (next + 1) % COUNT;
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

/** Returns the first of `count` consecutive free ports. */
export async function freePortRange(count: number): Promise<number> {
  for (let tried = 0; tried < COUNT; tried += count) {
    const ports = await freePorts(count);
    const first = ports[0] as number;
    if (ports.every((port, at) => port === first + at)) return first;
  }
  throw new Error(`there are no ${count} consecutive free ports from ${FROM} to ${FROM + COUNT - 1}`);
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen({ port, host: "0.0.0.0", exclusive: true }, () => server.close(() => resolve(true)));
  });
}
