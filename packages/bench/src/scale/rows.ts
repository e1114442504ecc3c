/** The rows of the published table. Each is a load on a route to the cluster. */
export const LOAD_LABELS = {
  sessions: "sessions",
  limiter: "rate limiter",
  bullmq: "BullMQ, twelve tagged queues",
  tagged: "2 % transactions, with a hash tag",
  mixed: "2 % transactions, on any keys",
} as const;

export const ROUTE_LABELS = {
  cluster: "cluster client",
  unordered: "proxy, shared connections, unordered",
  slot: "proxy, shared connections, ordered by slot",
  pool: "proxy, pools",
  proxy: "proxy, shared connections",
} as const;

export type LoadName = keyof typeof LOAD_LABELS;
export type Route = keyof typeof ROUTE_LABELS;

export interface Row {
  readonly name: string;
  readonly load: LoadName;
  readonly route: Route;
}

const row = (load: LoadName, route: Route): Row => ({ name: `${load}-${route}`, load, route });

export const ROWS: readonly Row[] = [
  row("sessions", "cluster"),
  row("sessions", "slot"),
  row("sessions", "pool"),
  row("sessions", "proxy"),
  row("limiter", "cluster"),
  row("limiter", "slot"),
  row("bullmq", "cluster"),
  row("bullmq", "proxy"),
  row("tagged", "cluster"),
  row("mixed", "unordered"),
  row("mixed", "slot"),
];

/** Parses `--rows`, which lists names of rows, loads or routes. */
export function chooseRows(given: string): Row[] {
  const chosen = given.split(",").flatMap((word) => {
    const rows = ROWS.filter(({ name, load, route }) => [name, load, route].includes(word));
    if (rows.length > 0) return rows;
    throw new RangeError(
      `--rows takes ${ROWS.map(({ name }) => name).join(", ")} or either half of one, not "${word}"`,
    );
  });
  return ROWS.filter((known) => chosen.includes(known));
}
