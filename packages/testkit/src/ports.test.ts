import { once } from "node:events";
import { createServer } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";

/** Loads a copy of the module with its own state, as another process has. All copies start at the same block. */
async function allocator(copy: string): Promise<typeof import("./ports.ts")> {
  const random = vi.spyOn(Math, "random").mockReturnValue(0.5);
  try {
    return await import(/* @vite-ignore */ `./ports.ts?${copy}`);
  } finally {
    random.mockRestore();
  }
}

test("two processes never receive the same port, even if nothing listens on it yet", async () => {
  const [one, other] = [await allocator("one"), await allocator("other")];
  const ports = [...(await one.freePorts(120)), ...(await other.freePorts(120))];
  expect(new Set(ports).size).toBe(240);
});

test("concurrent ranges do not overlap, and skip a port that is in use", async () => {
  const { freePortRange } = await allocator("ranges");
  const taken = (await freePortRange(1)) + 7;
  const server = createServer().listen(taken, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const firsts = await Promise.all([freePortRange(40), freePortRange(40), freePortRange(40)]);
  const ports = firsts.flatMap((first) => Array.from({ length: 40 }, (_, at) => first + at));
  expect(new Set(ports).size).toBe(120);
  expect(ports).not.toContain(taken);
});
