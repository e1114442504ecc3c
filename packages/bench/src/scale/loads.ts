/** The loads that send plain commands. Each checks every reply. */
import { inspect } from "node:util";
import type { RespValue } from "@sherd/client/protocol";
import { closedLoop } from "@sherd/testkit";
import { SeededRandom } from "sherd/core/base";
import { type Client, clusterClient, plainClient } from "./clients.ts";
import type { Row } from "./rows.ts";

export interface Workload {
  readonly callers: number;
  /** Runs one operation. Rejects after an error or a wrong result. */
  operate(caller: number): Promise<void>;
  close(): Promise<void> | void;
}

/** `ports` has one port for each application server: that of its proxy, or a node's cluster port. */
export type OpenWorkload = (row: Row, nodes: number, ports: readonly number[]) => Promise<Workload>;

type Step = (client: Client, random: SeededRandom, counters: Counters) => Promise<void>;

/** The CPU limit adds latency, so it takes many callers to keep the nodes busy. */
const CALLERS_PER_NODE = 256;
const POOLED_CALLERS_PER_NODE = 64;
const USERS = 10_000;
const ACCOUNTS = 100_000;
const TRANSACTIONS_PERCENT = 2;
const SESSION = "x".repeat(500);
/** No key expires during a run, so that every result can be checked. */
const TTL_SECONDS = "86400";
const LIMITER = `local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('expire', KEYS[1], ${TTL_SECONDS}) end return {n, redis.call('pttl', KEYS[1])}`;

/** Finds lost and doubled increments of counters that start at zero. */
export class Counters {
  /** The start of the keys, which no other row may use. */
  readonly prefix: string;
  readonly #counts = new Map<string, { sent: number; acknowledged: number }>();

  constructor(prefix: string) {
    this.prefix = prefix;
  }

  /** Call it before sending an increment, and pass the reply to the function that it returns. */
  begin(key: string): (reply: RespValue | undefined) => void {
    const count = this.#counts.get(key) ?? { sent: 0, acknowledged: 0 };
    this.#counts.set(key, count);
    count.sent += 1;
    const least = count.acknowledged + 1;
    return (reply) => {
      if (typeof reply !== "number" || reply < least || reply > count.sent)
        throw new Error(`an increment of ${key} has returned ${inspect(reply)} instead of ${least} to ${count.sent}`);
      count.acknowledged += 1;
    };
  }
}

export async function fillSessions(clusterPort: number): Promise<void> {
  const client = await clusterClient(clusterPort);
  let stored = 0;
  const store = (key: string): Promise<unknown> => client.call(key, ["SET", key, SESSION, "EX", TTL_SECONDS]);
  await closedLoop(
    CALLERS_PER_NODE,
    () => stored === USERS,
    () => store(`session:${stored++}`),
  ).finally(() => client.close());
}

const SESSION_BYTES = Buffer.from(SESSION);

const session: Step = async (client, random) => {
  const key = `session:${random.below(USERS)}`;
  const value = await client.call(key, ["GET", key]);
  if (!(value instanceof Uint8Array && SESSION_BYTES.equals(value)))
    throw new Error(`${key} does not have the value that was stored`);
  if ((await client.call(key, ["EXPIRE", key, TTL_SECONDS])) !== 1) throw new Error(`EXPIRE did not find ${key}`);
};

const limit: Step = async (client, random, counters) => {
  const key = `${counters.prefix}:${random.below(USERS)}`;
  const check = counters.begin(key);
  check(((await client.call(key, ["EVAL", LIMITER, "1", key])) as RespValue[])[0]);
};

const withTransactions =
  (isTagged: boolean): Step =>
  async (client, random, counters) => {
    if (random.below(100) >= TRANSACTIONS_PERCENT) return session(client, random, counters);
    const from = random.below(ACCOUNTS);
    const to = isTagged ? from : random.below(ACCOUNTS);
    const keys = [`${counters.prefix}:{${from}}:debits`, `${counters.prefix}:{${to}}:credits`] as const;
    const checks = keys.map((key) => counters.begin(key));
    const commands = keys.map((key) => ["INCR", key]);
    const replies = (await client.transact(keys[0], commands)) as RespValue[] | null;
    for (const [at, check] of checks.entries()) check(replies?.[at]);
  };

const workloadOf =
  (step: Step): OpenWorkload =>
  async ({ name, route }, nodes, ports) => {
    const callers = nodes * (route === "pool" ? POOLED_CALLERS_PER_NODE : CALLERS_PER_NODE);
    const clients: Client[] = [];
    while (clients.length < (route === "pool" ? callers : ports.length)) {
      const port = ports[clients.length % ports.length] as number;
      clients.push(route === "cluster" ? await clusterClient(port) : plainClient(port));
    }
    const [random, counters] = [new SeededRandom(1), new Counters(name)];
    return {
      callers,
      operate: (caller) => step(clients[caller % clients.length] as Client, random, counters),
      close() {
        for (const client of clients) client.close();
      },
    };
  };

export const COMMAND_LOADS: Readonly<Record<Exclude<Row["load"], "bullmq">, OpenWorkload>> = {
  sessions: workloadOf(session),
  limiter: workloadOf(limit),
  tagged: workloadOf(withTransactions(true)),
  mixed: workloadOf(withTransactions(false)),
};
