import type { ComponentChildren } from "preact";
import type { ClusterView, CollectedReports, Topic } from "../../model/api.ts";
import { escaped, latin1Bytes } from "../../model/bytes.ts";
import { clientRowsOf } from "../../model/clients.ts";
import { clock, count, duration, latency, rate, sum } from "../../model/format.ts";
import { type Loaded, linkToKey, useReports, useSeries } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Card, Empty, Table } from "../common/parts.tsx";
import { HeatMap } from "./heat-map.tsx";

const POLL_MS = 2_000;
const ROWS_MAX = 100;

const shown = (text: string): string => escaped(latin1Bytes(text));
const shownWord = (arg: string): string =>
  /^[^ "']+$/.test(arg) ? shown(arg) : `"${shown(arg).replaceAll('"', '\\"')}"`;

export function Activity({ cluster }: { readonly cluster: ClusterView | undefined }) {
  const load = useSeries("load");
  return (
    <>
      {load.value ? (
        <HeatMap series={load.value} />
      ) : (
        <Card title="Load by slot">
          <Empty>{load.error?.message ?? "Loading …"}</Empty>
        </Card>
      )}
      <div class="columns">
        <HotKeys cluster={cluster} />
        <SlowCommands />
      </div>
      <Clients />
    </>
  );
}

interface ListProps {
  readonly title: string;
  readonly note: string;
  readonly loaded: Loaded<CollectedReports<Topic>>;
  readonly columns: readonly string[];
  readonly minor: readonly number[];
  readonly empty: string;
  readonly rows: readonly ComponentChildren[];
}

function List({ title, note, loaded: { value, error }, columns, minor, empty, rows }: ListProps) {
  const missing = value?.missing ?? [];
  const lacks =
    error === undefined ? missing.length > 0 && `without ${missing.join(", ")}` : `outdated: ${error.message}`;
  return (
    <Card title={title} note={value && (lacks || note)}>
      <div class="short">
        {rows.length === 0 ? (
          <Empty>{error?.message ?? (value ? empty : "Loading …")}</Empty>
        ) : (
          <Table label={title} columns={columns} minor={minor}>
            {rows}
          </Table>
        )}
      </div>
    </Card>
  );
}

function HotKeys({ cluster }: { readonly cluster: ClusterView | undefined }) {
  const loaded = useReports("hotKeys", POLL_MS);
  const reported = (loaded.value?.reports ?? []).flatMap(({ report }) => report);
  // A key's leader and the coordinator each report the commands that they have run.
  const keys = new Map<string, (typeof reported)[number]>();
  for (const one of reported) {
    const name = `${one.database} ${one.slot} ${one.key}`;
    keys.set(name, { ...one, commandsPerSecond: one.commandsPerSecond + (keys.get(name)?.commandsPerSecond ?? 0) });
  }
  const shardOf = (slot: number): number | undefined =>
    cluster?.groups.find(({ slots }) => slots.some(({ from, to }) => from <= slot && slot <= to))?.group;
  const rows = [...keys.values()]
    .sort((left, right) => right.commandsPerSecond - left.commandsPerSecond)
    .slice(0, ROWS_MAX)
    .map(({ database, slot, key, isTruncated, commandsPerSecond }) => (
      <tr key={`${database} ${slot} ${key}`}>
        <td class="mono wide" title={shown(key)}>
          {isTruncated ? (
            <Marked text={`${shown(key)}…`} />
          ) : (
            <a href={linkToKey(database, shown(key))}>
              <Marked text={shown(key)} />
            </a>
          )}
        </td>
        <td class="number">{database}</td>
        <td class="number">{slot}</td>
        <td class="number">{shardOf(slot)}</td>
        <td class="number">{rate(commandsPerSecond)}</td>
      </tr>
    ));
  const columns = ["Key", ">DB", ">Slot", ">Shard", ">Commands/s"];
  const empty = "No key has been used since this view was opened.";
  return (
    <List
      title="Hot keys"
      minor={[2, 3, 4]}
      note="sampled while this view is open"
      {...{ loaded, columns, empty, rows }}
    />
  );
}

function SlowCommands() {
  const loaded = useReports("slowCommands", POLL_MS);
  const entries = (loaded.value?.reports ?? []).flatMap(({ node, report }) => report.map((one) => ({ ...one, node })));
  const rows = entries
    .sort((left, right) => right.atMs - left.atMs)
    .slice(0, ROWS_MAX)
    .map(({ node, id, atMs, durationUs, args, address, name }) => (
      <tr key={`${node} ${id}`}>
        <td class="mono wide" title={args.map(shownWord).join(" ")}>
          {args.map(shownWord).join(" ")}
        </td>
        <td>
          {name && <div class="client">{name}</div>}
          <div class="mono muted">{address}</div>
        </td>
        <td>{node}</td>
        <td title={new Date(atMs).toLocaleString()}>{clock(atMs)}</td>
        <td class="number">{latency(durationUs)}</td>
      </tr>
    ));
  const columns = ["Command", "Client", "Node", "Time", ">Duration"];
  const empty = "The slow logs are empty.";
  return <List title="Slow commands" minor={[3, 4]} note="newest first" {...{ loaded, columns, empty, rows }} />;
}

function Clients() {
  const loaded = useReports("clients", POLL_MS);
  const reports = loaded.value?.reports ?? [];
  const rows = clientRowsOf(reports)
    .slice(0, ROWS_MAX)
    .map((client) => (
      <tr key={client.key}>
        <td class="mono">{client.address}</td>
        <td>{client.node}</td>
        <td>
          <Marked text={shown(client.user ?? "")} />
        </td>
        <td class="wide">
          {client.name} <span class="muted">{client.library}</span>
        </td>
        <td class="mono">{client.lastCommand?.replace("|", " ")}</td>
        <td class="number">{count(client.commands)}</td>
        <td class="number">{duration(client.ageMs)}</td>
        <td class="number">{duration(client.idleMs)}</td>
      </tr>
    ));
  const all = sum(reports.map(({ report }) => report.count));
  const note = all > rows.length ? `the ${rows.length} of ${count(all)} with the most commands` : `${all} connected`;
  const columns = ["Address", "Node", "User", "Name", "Last command", ">Commands", ">Age", ">Idle"];
  return (
    <List
      title="Clients"
      minor={[2, 3, 4, 5, 7, 8]}
      empty="No client is connected."
      {...{ note, loaded, columns, rows }}
    />
  );
}
