import { status } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { type Message, SherdClient } from "../../packages/server/src/front/grpc/testing/sherd-client.ts";
import { TestCluster } from "../harness/cluster.ts";
import { keysOfShards } from "../harness/load.ts";

/** Elections take as long as the machine lets them. */
const DEADLINE_MS = 60_000;
const INCREMENTS = 200;
/** The number of concurrent writes. */
const WIDTH = 16;
/** These statuses leave the outcome of a write unknown, so it is retried with the same sequence number. */
const OUTCOME_UNKNOWN_CODES: ReadonlySet<status> = new Set([
  status.UNAVAILABLE,
  status.UNKNOWN,
  status.DEADLINE_EXCEEDED,
]);

/** Numbers its writes, and sends each to one node after the other until it is answered. */
class Counting {
  readonly #clients: readonly SherdClient[];
  readonly #session: Buffer;
  readonly #open = new Set<number>();
  #last = 0;
  /** Writes that were sent more than once. */
  repeated = 0;

  constructor(clients: readonly SherdClient[], session: Buffer) {
    this.#clients = clients;
    this.#session = session;
  }

  async increment(key: string): Promise<Message> {
    this.#last += 1;
    const number = this.#last;
    this.#open.add(number);
    const [done_below] = this.#open;
    const message = { key: Buffer.from(key), by: 1, once: { session: this.#session, number, done_below } };
    for (let attempt = 0; ; attempt += 1) {
      const client = this.#clients[(number + attempt) % this.#clients.length] as SherdClient;
      try {
        const reply = await client.call("Increment", message, { deadline: Date.now() + 2_000 });
        this.#open.delete(number);
        return reply;
      } catch (error) {
        if (!OUTCOME_UNKNOWN_CODES.has((error as { code: status }).code)) throw error;
        if (attempt === 0) this.repeated += 1;
      }
    }
  }
}

test("numbered increments, sent again to any node while nodes are killed, count once", async () => {
  const cluster = await TestCluster.start();
  const clients = cluster.names.map((name) => new SherdClient(`127.0.0.1:${cluster.node(name).grpcPort}`));
  onTestFinished(() => clients.forEach((client) => client.close()));
  const keys = keysOfShards(cluster.file, 1).map(({ key }) => key);
  const [first] = clients as [SherdClient];
  const deadline = Date.now() + DEADLINE_MS;
  const { session } = await first.call<{ session: Buffer }>("OpenSession", {}, { deadline });
  const counting = new Counting(clients, session);

  let begun = 0;
  const work = async (): Promise<void> => {
    while (begun < INCREMENTS * keys.length) {
      begun += 1;
      await counting.increment(keys[begun % keys.length] as string);
    }
  };
  const workers = Array.from({ length: WIDTH }, work);
  for (const victim of cluster.names.slice(1)) {
    await cluster.kill(victim);
    await cluster.start(victim);
  }
  await Promise.all(workers);

  console.log(`${begun} increments, ${counting.repeated} of them sent more than once`);
  const operations = keys.map((key) => ({ get: { key: Buffer.from(key) } }));
  const { results } = await first.call<{ results: unknown[] }>(
    "Batch",
    { operations },
    { deadline: Date.now() + DEADLINE_MS },
  );
  expect(results).toEqual(keys.map(() => ({ get: { found: true, value: Buffer.from(String(INCREMENTS)) } })));
});
