import { useMemo, useState } from "preact/hooks";
import type { ClusterView, Sample } from "../../model/api.ts";
import { count, counted, dateAndTime, duration, latency, rate, size, sum } from "../../model/format.ts";
import { combined, fittingPeriodMs, type Series, timesOf } from "../../model/series.ts";
import { useSeries } from "../common/hooks.ts";
import { Card, Failure, Periods, Prose, type Tone } from "../common/parts.tsx";
import { Chart, type Line } from "./chart.tsx";

export function healthOf({ findings }: ClusterView): { tone: Tone; word: string; sentence: string } {
  const worst = findings[0]?.severity;
  if (worst === "critical") return { tone: worst, word: "Critical", sentence: "The cluster needs attention now" };
  if (worst === "warning") return { tone: worst, word: "Degraded", sentence: "The cluster is degraded" };
  return { tone: "good", word: "Healthy", sentence: "The cluster is healthy" };
}

export function Overview({ cluster }: { readonly cluster: ClusterView }) {
  const { tone, sentence } = healthOf(cluster);
  const { findings, reshard } = cluster;
  const history = useSeries("history");
  return (
    <>
      <section class={`card health ${tone}`} aria-label="Health">
        <h2>{sentence}</h2>
        {tone === "good" && <p class="muted">All nodes are ready, and every shard has a leader.</p>}
        <ul>
          {findings.map((finding) => (
            <li class={finding.severity}>
              <Prose text={finding.text} />
              <p class="muted">
                <Prose text={finding.advice ?? ""} />
              </p>
            </li>
          ))}
          {reshard && (
            <li class="notice">
              Slots are being moved, and {count(reshard.slotsLeft)} are left. <a href="#/cluster">Show the progress</a>
            </li>
          )}
        </ul>
        <div class="survival muted">
          {cluster.survival.map(({ text }) => (
            <p>{text}</p>
          ))}
        </div>
      </section>
      <MissingForProduction cluster={cluster} />
      {cluster.advice.map(({ text, command, manual }) => (
        <Card title="Advice">
          <p>
            <Prose text={text} />
          </p>
          <p class="muted">
            Read <code>{manual}</code> in the manual, then consider <code>{command}</code>.
          </p>
        </Card>
      ))}
      <Tiles cluster={cluster} />
      {history.value === undefined ? (
        <Failure error={history.error} />
      ) : (
        <Charts series={history.value} cluster={cluster} />
      )}
    </>
  );
}

function MissingForProduction({ cluster: { missingForProduction } }: { readonly cluster: ClusterView }) {
  if (missingForProduction.length === 0) return null;
  return (
    <Card title="Missing for production">
      {missingForProduction.map(({ text, advice }) => (
        <p>
          <Prose text={text} />{" "}
          <span class="muted">
            <Prose text={advice} />
          </span>
        </p>
      ))}
    </Card>
  );
}

/** Returns the age of the last check that has covered all replicas, and a note. */
function lastCheckOf({ comparison, nowMs }: ClusterView): readonly [string, string] {
  if (comparison === undefined) return ["None", "is complete yet"];
  const { lastCompleteAtMs: atMs, mismatches } = comparison;
  const age = atMs === undefined ? "None" : `${duration(nowMs - atMs)} ago`;
  if (mismatches.length > 0) return [age, counted(mismatches.length, "mismatch", "mismatches")];
  return [age, atMs === undefined ? "is complete yet" : "no open mismatch"];
}

type Tile = readonly [label: string, value: string, note: string];

function backupTilesOf({ lastBackupAtMs, restorableToMs, nowMs }: ClusterView): Tile[] {
  const tile = (label: string, atMs: number, noteIfNone: string): Tile =>
    atMs === 0 ? [label, "None", noteIfNone] : [label, `${duration(Math.max(0, nowMs - atMs))} ago`, dateAndTime(atMs)];
  const backup = tile("Last backup", lastBackupAtMs ?? 0, "see `sherd backup`");
  if (restorableToMs === undefined) return [backup];
  const archive = tile("Restorable to", restorableToMs, "no base is complete");
  return lastBackupAtMs === undefined ? [archive] : [backup, archive];
}

function readOnlyTilesOf({ readOnly, standby }: ClusterView): Tile[] {
  if (readOnly === undefined) return [];
  if (standby === undefined) return [["Mode", "Read-only", "writes are refused"]];
  const lag = duration(standby.lagMs);
  return [
    standby.isLoading
      ? ["Read-only standby", "Loading", `for ${lag}`]
      : ["Read-only standby", lag, "behind its source"],
  ];
}

function dataTileOf({ dataSize }: ClusterView): Tile | undefined {
  if (dataSize === undefined) return undefined;
  const { bytes, isComplete, maxBytes, policy } = dataSize;
  const note = maxBytes === 0 ? "in one copy" : `of ${size(maxBytes)}, ${policy}`;
  return ["Data", `${isComplete ? "" : "≥ "}${size(bytes)}`, note];
}

function Tiles({ cluster }: { readonly cluster: ClusterView }) {
  const { nodes, groups, databases, details } = cluster;
  const shards = groups.filter(({ slots }) => slots.length > 0);
  const isMeasured = shards.every(({ bytes }) => bytes !== undefined);
  const inDatabases = `in ${counted(databases.filter((keys) => keys > 0).length || 1, "database")}`;
  const tiles = [
    ["Nodes", `${nodes.filter(({ state }) => state === "ready").length} of ${nodes.length}`, "ready"],
    ["Shards", `${shards.filter(({ leader }) => leader !== undefined).length} of ${shards.length}`, "with a leader"],
    [
      "Keys",
      count(sum(databases)),
      shards.every(({ leader }) => leader !== undefined) ? inDatabases : "may be incomplete",
    ],
    dataTileOf(cluster) ?? [
      "Data",
      size(isMeasured ? sum(shards.map(({ bytes }) => bytes)) : undefined),
      "in one copy",
    ],
    ["Clients", count(sum(Object.values(details).map(({ clients }) => clients))), "connected"],
    ...readOnlyTilesOf(cluster),
    ...backupTilesOf(cluster),
    ["Replica check", ...lastCheckOf(cluster)],
  ] as const;
  return (
    <dl class="tiles">
      {tiles.map(([label, value, note]) => (
        <div class="card">
          <dt>{label}</dt>
          <dd class="figure">{value}</dd>
          <dd class="muted">
            <Prose text={note} />
          </dd>
        </div>
      ))}
    </dl>
  );
}

function linesOf(series: Series<Sample>, periodMs: number) {
  const times = timesOf(series, periodMs);
  const line = (label: string, color: string, field: keyof Sample, how: "sum" | "max" | "min"): Line => ({
    label,
    color,
    values: times.map((atMs) => combined(series, atMs, (sample) => sample[field], how)),
  });
  return {
    times,
    requests: [line("All", "accent", "requestsPerSecond", "sum"), line("Errors", "critical", "errorsPerSecond", "sum")],
    latencies: [line("99th percentile", "accent", "p99Us", "max"), line("Median", "second", "medianUs", "max")],
    writes: [line("All nodes", "accent", "writtenBytesPerSecond", "sum")],
    free: [line("Fullest disk", "accent", "diskFreeBytes", "min")],
  };
}

function Charts({ series, cluster }: { readonly series: Series<Sample>; readonly cluster: ClusterView }) {
  const missing = cluster.nodes.map(({ name }) => name).filter((name) => !series.present.includes(name));
  const [chosenMs, setChosenMs] = useState<number>();
  const periodMs = chosenMs ?? fittingPeriodMs(series);
  const { times, requests, latencies, writes, free } = useMemo(() => linesOf(series, periodMs), [series, periodMs]);
  return (
    <>
      <div class="heading">
        <h2>History</h2>
        {series.byNode.size === 0 && <span class="muted">The first sample is taken within 10 seconds.</span>}
        {missing.length > 0 && <span class="muted">The charts may lack the samples of {missing.join(", ")}.</span>}
        <div class="tools">
          <Periods value={periodMs} onChange={setChosenMs} />
        </div>
      </div>
      <div class="columns">
        <Chart title="Requests" note="per second" times={times} lines={requests} format={rate} />
        <Chart title="Latency" note="on the slowest node" times={times} lines={latencies} format={latency} />
        <Chart title="Disk writes" note="per second" times={times} lines={writes} format={size} isBinary />
        <Chart title="Free disk space" note="" times={times} lines={free} format={size} isBinary />
      </div>
    </>
  );
}
