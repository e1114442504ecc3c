import { createServer } from "node:net";

const HOST = "127.0.0.1";
const STEP = 400;
const TRIES = 10;

/** Returns an offset at which all of these ports are free, so that the load cannot reach an unrelated server. */
export async function freeOffset(ports: readonly number[]): Promise<number> {
  for (let offset = 0; offset < TRIES * STEP; offset += STEP) {
    const areFree = await Promise.all(ports.map((port) => isFree(port + offset)));
    if (!areFree.includes(false)) return offset;
  }
  throw new Error(`ports such as ${ports[0]} are in use at all ${TRIES} offsets that were tried`);
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen({ port, host: HOST, exclusive: true }, () => server.close(() => resolve(true)));
  });
}
