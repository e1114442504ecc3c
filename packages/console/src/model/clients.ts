/** Combines the nodes' lists of clients. */
import type { CollectedReports, Reports } from "./api.ts";

/** A node is not told when a client of its lanes disconnects, so one that no node lists is shown only for this long. */
const UNLISTED_IDLE_MS_MAX = 10_000;

type Reported = Reports["clients"]["rows"][number];

export interface ClientRow extends Omit<Reported, "id" | "ageMs"> {
  readonly key: string;
  readonly node: string;
  readonly ageMs: number | undefined;
}

/** Adds the commands that a proxy has sent over its lanes to the rows of its clients. The busiest comes first. */
export function clientRowsOf(reports: CollectedReports<"clients">["reports"]): ClientRow[] {
  const rows = reports.flatMap(({ node, report }) =>
    report.rows.map((row): ClientRow => ({ ...row, node, key: `${node} ${row.id}` })),
  );
  const positions = new Map(rows.map(({ address, name }, at) => [`${address} ${name}`, at]));
  const laneRows = reports.flatMap(({ node, report }) => (report.laneClients ?? []).map((row) => ({ ...row, node })));
  for (const lane of laneRows.sort((left, right) => left.idleMs - right.idleMs)) {
    const key = `${lane.address} ${lane.name}`;
    const at = positions.get(key) ?? -1;
    const row = rows[at];
    if (row === undefined) {
      if (lane.idleMs > UNLISTED_IDLE_MS_MAX) continue;
      positions.set(key, rows.push({ ...lane, key, library: "", ageMs: undefined }) - 1);
      // Commands from before the connection are those of an earlier client that had the same port.
    } else if (lane.idleMs <= (row.ageMs ?? lane.idleMs)) {
      const { idleMs, lastCommand } = lane.idleMs < row.idleMs ? lane : row;
      rows[at] = { ...row, idleMs, lastCommand, commands: row.commands + lane.commands };
    }
  }
  return rows.sort((left, right) => right.commands - left.commands);
}
