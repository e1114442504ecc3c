/** The commands of docs/guide/undo.md lose no job, order or later write of an application that runs beside them. */
import { spawnSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { runInNewContext } from "node:vm";
import { SHERD_CLI } from "@sherd/testkit";
import { type Job, type JobsOptions, Queue, Worker, type WorkerOptions } from "bullmq";
import { expect, onTestFinished, test } from "vitest";
import { TestArchive } from "../harness/archive.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { blocksOf } from "../harness/production/blocks.ts";
import { dial } from "../harness/users.ts";

const PATIENTLY = { timeout: 90_000 };
const PAUSE_MS = 400;
/** A round of `sherd changes` covers at most one second of the log. */
const ROUND_MS = 1_500;
const range = (count: number, from = 0): number[] => Array.from({ length: count }, (_, at) => from + at);
const blocksUnder = (heading: string): string[] =>
  blocksOf("guide/undo.md").flatMap((block) => (block.heading === heading ? [block.text] : []));

const lacking = ["jq", "redis-cli"].filter((program) => spawnSync(program, ["--version"]).status !== 0);
const isSkipped = lacking.length > 0 && process.env["SHERD_REQUIRE_REDIS"] !== "1";

/** A shop that keeps taking orders and sending mails, and records all that it was told has succeeded. */
class Shop {
  readonly carts = new Map<string, string>();
  /** The id of each order, by its text. */
  readonly orders = new Map<string, number>();
  /** How often each mail was sent. */
  readonly mails = new Map<string, number>();
  readonly connection: { readonly host: string; readonly port: number };
  readonly queue: Queue;
  /** The first worker awaits this before it finishes a mail. */
  hold: ((job: Job) => Promise<void>) | undefined;
  readonly #node: Awaited<ReturnType<typeof dial>>;
  readonly #closing = new AbortController();
  #customers: Promise<void> | undefined;

  constructor({ firstNode: { host, respPort } }: TestCluster, node: Awaited<ReturnType<typeof dial>>) {
    this.#node = node;
    this.connection = { host, port: respPort };
    this.queue = new Queue("mails", { connection: this.connection });
    onTestFinished(() => this.queue.close());
    onTestFinished(() => this.close());
    this.startWorker("mails", (job) => this.sendMail(job).then(() => this.hold?.(job)), {
      connection: this.connection,
    });
  }

  readonly sendMail = async ({ name }: Job): Promise<void> =>
    void this.mails.set(name, (this.mails.get(name) ?? 0) + 1);

  startWorker(name: string, work: (job: Job) => Promise<void>, options: WorkerOptions): Worker {
    const worker = new Worker(name, work, options);
    // A job that a flush has deleted cannot be marked as completed. The counts of the mails show any other failure.
    worker.on("error", () => {});
    onTestFinished(() => worker.close(true));
    return worker;
  }

  async setCart(number: number, items: string): Promise<void> {
    expect(await ask(this.#node, `SET cart:${number} ${items}`)).toBe("OK");
    this.carts.set(`cart:${number}`, items);
  }

  async addMail(name: string, options?: JobsOptions): Promise<void> {
    this.mails.set(name, 0);
    await this.queue.add(name, {}, options);
  }

  async order(text: string): Promise<void> {
    const id = (await ask(this.#node, "INCR order:id")) as number;
    expect(await ask(this.#node, `SET order:${id} ${text}`)).toBe("OK");
    this.orders.set(text, id);
  }

  /** Customers use the carts from 100 on. */
  open(): void {
    this.#customers = (async () => {
      for (let at = 0; !this.#closing.signal.aborted; at += 1) {
        await Promise.all([
          this.order(`live-${at}`),
          this.addMail(`live-${at}`),
          this.setCart(100 + (at % 100), `[${at}]`),
        ]);
        await sleep(PAUSE_MS);
      }
    })();
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#customers;
  }

  async serveMore(): Promise<void> {
    const before = this.orders.size;
    await expect.poll(() => this.orders.size, PATIENTLY).toBeGreaterThan(before + 1);
  }

  mailsSent(isWanted: (times: number) => boolean): string[] {
    return [...this.mails].flatMap(([name, times]) => (isWanted(times) ? [name] : []));
  }

  /** An order whose id was used again may be under the prefix. */
  async lostWrites(): Promise<string[]> {
    const isAt = async (value: string, keys: string) =>
      ((await ask(this.#node, `MGET ${keys}`)) as string[]).includes(value) ? [] : [keys];
    const lost = await Promise.all([
      ...Array.from(this.carts, ([key, items]) => isAt(items, key)),
      ...Array.from(this.orders, ([text, id]) => isAt(text, `order:${id} old:order:${id}`)),
    ]);
    return lost.flat();
  }
}

async function drained(queue: Queue): Promise<void> {
  const unfinished = () => queue.getJobCountByTypes("waiting", "prioritized", "active", "delayed");
  await expect.poll(unfinished, PATIENTLY).toBe(0);
}

async function setUp() {
  const [cluster, place, cwd] = [
    await TestCluster.start({ nodes: 1, shards: 2, preset: "redis" }),
    newDirectory(),
    newDirectory(),
  ];
  const [node, archive] = [await dial(cluster, "node-1"), new TestArchive(cluster, place)];
  const [shop, { host, respPort }] = [new Shop(cluster, node), cluster.firstNode];
  await Promise.all(range(200).flatMap((at) => [shop.setCart(at, `["item-${at}"]`), shop.order(`early-${at}`)]));
  // The ids after a flush never reach that of an order which is being placed during the flush.
  await ask(node, "INCRBY order:id 100000");
  archive.follow();
  const words = new Map([
    ["s3://backups/sherd", place],
    ["1 hour ago", new Date(await archive.caughtUp()).toISOString()],
  ]);
  const prelude = `set -o pipefail
    sherd() { "${process.execPath}" "${SHERD_CLI}" "$@"; }
    redis-cli() { command redis-cli -h ${host} -p ${respPort} "$@"; }\n`;
  /** Types commands of the page into a shell, and returns their output. */
  const type = async (commands: string | undefined, code = 0): Promise<string> => {
    const script = [...words].reduce((text, [word, ours]) => text.replaceAll(word, ours), `${commands}`);
    const env = ["-i", `PATH=${process.env["PATH"]}`, `SHERD_URL=${host}:${respPort}`];
    const result = await run("env", [...env, "bash", "-c", prelude + script], { cwd });
    expect(result.code, result.output).toBe(code);
    expect(result.output).not.toMatch(/^ERR/m);
    return result.output;
  };
  shop.open();
  return { cluster, node, archive, shop, words, type };
}

test.skipIf(isSkipped)("a deploy that has emptied carts is undone, and every good write stays", async () => {
  const { node, archive, shop, type } = await setUp();
  // The writes of one round share a line, so each step waits for the next round.
  const inRound = async (first: number, count: number, write: (at: number) => Promise<unknown>): Promise<void> => {
    await Promise.all(range(count, first).map(write));
    await sleep(ROUND_MS);
  };
  const damage = (at: number) => ask(node, `SET cart:${at} []`);
  await inRound(0, 40, damage);
  // Customers write during the deploy, both after and before their carts are emptied.
  await inRound(35, 10, (at) => shop.setCart(at, '["meanwhile"]'));
  await inRound(40, 40, damage);
  await inRound(75, 10, (at) => shop.setCart(at, '["later"]'));
  // This prints the emptied value again, which must not stretch any window.
  await inRound(0, 1, (at) => ask(node, `EXPIRE cart:${at} 9999`));
  shop.carts.set("cart:0", "[]");
  await archive.caughtUp();

  const output = await type(blocksUnder("Wrong writes").join("\n"), 1);
  expect(output).toMatch(/to restore: 69 keys.*conflicts.*: 11 keys.*restored: 69 keys.*conflicts.*: 11 keys/s);
  expect(await ask(node, "GET old:cart:75")).toBe('["item-75"]');
  await shop.close();
  await drained(shop.queue);
  expect([await shop.lostWrites(), shop.mailsSent((times) => times !== 1)]).toEqual([[], []]);
});

test.skipIf(isSkipped)("a FLUSHALL is undone, and only the job that was running is repeated", async () => {
  const { cluster, node, archive, shop, words, type } = await setUp();
  let release = (): void => {};
  const running = await new Promise<Job>((resolve) => {
    shop.hold = (job) => {
      shop.hold = undefined;
      resolve(job);
      return new Promise((end) => (release = end));
    };
  });
  for (const at of range(30)) await shop.addMail(`backlog-${at}`, [{}, { priority: 1 }, { delay: 1 }][at % 3]);
  expect(await ask(node, "FLUSHALL")).toBe("OK");
  await shop.serveMore();
  release();
  await archive.caughtUp();
  expect(shop.mailsSent((times) => times === 0).length).toBeGreaterThanOrEqual(30);

  words.set("1-2-884102", `${/^(\S+) .* FLUSHALL$/m.exec(await type(blocksUnder("A flush")[0]))?.[1]}`);
  const [aside, raise, undo, program, clear, ...others] = blocksUnder("Queues and counters");
  expect(others).toEqual([]);
  await type(aside);
  await type(raise);
  expect(await type(undo, 1)).toContain("old values under the prefix");

  // BullMQ would wait for half a minute, until these keys have expired.
  const old = await dial(cluster, "node-1");
  for (const line of ["SELECT 15", `DEL bull:mails:${running.id}:lock bull:mails:stalled-check`]) await ask(old, line);
  function QuickWorker(...[name, work, options]: Parameters<Shop["startWorker"]>): Worker {
    return shop.startWorker(name, work, { ...options, stalledInterval: 200 });
  }
  const { connection, sendMail } = shop;
  const worker = runInNewContext(`${program}`, { Worker: QuickWorker, connection, sendMail }) as Worker;
  const oldQueue = new Queue("mails", { connection: { ...connection, db: 15 } });
  onTestFinished(() => oldQueue.close());
  await drained(oldQueue);
  await worker.close();
  await type(clear);

  await shop.serveMore();
  await shop.close();
  await drained(shop.queue);
  expect({
    lostWrites: await shop.lostWrites(),
    lostJobs: shop.mailsSent((times) => times === 0),
    doubledJobs: shop.mailsSent((times) => times > 1),
  }).toEqual({ lostWrites: [], lostJobs: [], doubledJobs: [running.name] });
});
