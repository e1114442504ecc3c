import type { RespValue } from "@sherd/client/protocol";
import { closedLoop } from "@sherd/testkit";
import type { SeededRandom } from "sherd/core/base";
import { type Client, checked, clusterClient, plainClient } from "./clients.ts";

/** There is one application server per node, so the load per node stays the same as the cluster grows. */
export interface Application {
  readonly client: Client;
  readonly transactions: Client;
}

type Step = (application: Application, random: SeededRandom) => Promise<unknown>;

export interface Load {
  readonly label: string;
  readonly client: keyof typeof CLIENTS;
  /** The callers of each application server. */
  readonly callers: number;
  readonly step: Step;
}

export interface Ports {
  readonly respPort: number;
  readonly clusterPort: number;
}

const CALLERS = 256;
const SESSIONS = 10_000;
const ACCOUNTS = 100_000;
const HOT_ACCOUNTS = 16;
const SESSION = "x".repeat(500);
const TTL_SECONDS = "3600";
const SCRIPT = "for i = 1, 50 do redis.call('incr', KEYS[1]) end";

const sharing = (client: Client): Application => ({ client, transactions: client });

const CLIENTS = {
  plain: ({ respPort }: Ports): Application => sharing(plainClient(respPort)),
  cluster: async ({ clusterPort }: Ports): Promise<Application> => sharing(await clusterClient(clusterPort)),
  slot: async ({ respPort }: Ports): Promise<Application> => {
    const client = plainClient(respPort);
    await client.call("", ["SHERD.OPTION", "ordered-pipelines", "slot"]);
    return sharing(client);
  },
  second: ({ respPort }: Ports): Application => ({
    client: plainClient(respPort),
    transactions: plainClient(respPort),
  }),
} as const;

export const connectFor = async (load: Load, ports: Ports): Promise<Application> => CLIENTS[load.client](ports);

export async function fillSessions({ clusterPort }: Ports): Promise<void> {
  const client = await clusterClient(clusterPort);
  let stored = 0;
  const store = (key: string): Promise<unknown> => client.call(key, ["SET", key, SESSION, "EX", TTL_SECONDS]);
  await closedLoop(
    CALLERS,
    () => stored === SESSIONS,
    () => store(`session:${stored++}`),
  ).finally(() => client.close());
}

const session: Step = async ({ client }, random) => {
  const key = `session:${random.below(SESSIONS)}`;
  if ((await client.call(key, ["GET", key])) === null) throw new Error(`${key} was stored, but GET did not find it`);
  await client.call(key, ["EXPIRE", key, TTL_SECONDS]);
};

async function transfer({ transactions }: Application, random: SeededRandom, accounts: number): Promise<void> {
  const [from, to] = [`account:${random.below(accounts)}`, `account:${random.below(accounts)}`];
  const commands = [["MULTI"], ["DECR", from], ["INCR", to], ["EXEC"]];
  const replies = await Promise.all(commands.map((command) => transactions.call(from, command)));
  for (const reply of replies.at(-1) as RespValue[]) checked(reply);
}

const mixed: Step = (application, random) =>
  random.below(100) < 2 ? transfer(application, random, ACCOUNTS) : session(application, random);

/** 2 % of the operations are transfers between a few accounts, and 10 % read and increment one of those accounts. */
const hot: Step = async (application, random) => {
  const percentile = random.below(100);
  if (percentile < 2) return transfer(application, random, HOT_ACCOUNTS);
  if (percentile >= 12) return session(application, random);
  const key = `account:${random.below(HOT_ACCOUNTS)}`;
  await application.client.call(key, ["GET", key]);
  return application.client.call(key, ["INCR", key]);
};

/** A script costs the node far more than the load generator, which therefore needs no core of its own. */
const script: Step = ({ client }, random) => {
  const key = `counter:${random.below(SESSIONS)}`;
  return client.call(key, ["EVAL", SCRIPT, "1", key]);
};

const load = (label: string, client: Load["client"], step: Step, callers = CALLERS): Load => ({
  label,
  client,
  callers,
  step,
});

export type LoadName =
  | "sessions"
  | "few-callers"
  | "cluster"
  | `mixed${"" | "-slot" | "-second"}`
  | "hot"
  | "transactions"
  | "scripts";

export const LOADS: Readonly<Record<LoadName, Load>> = {
  cluster: load("sessions, cluster client", "cluster", session),
  sessions: load("sessions", "plain", session),
  "few-callers": load("sessions, 32 callers", "plain", session, 32),
  mixed: load("2 % transactions", "plain", mixed),
  "mixed-slot": load("2 % transactions, slot order", "slot", mixed),
  "mixed-second": load("2 % transactions, second connection", "second", mixed),
  hot: load("hot keys", "plain", hot),
  transactions: load(
    "only transactions, 32 callers",
    "plain",
    (application, random) => transfer(application, random, ACCOUNTS),
    32,
  ),
  scripts: load("scripts, cluster client", "cluster", script),
};

export const LOAD_NAMES = Object.keys(LOADS) as readonly LoadName[];
