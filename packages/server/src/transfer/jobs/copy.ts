import { SherdError } from "../../core/base/index.ts";
import type { RespAddress } from "../../remote/address.ts";
import * as data from "../data/index.ts";
import {
  copySource,
  type Monitor,
  storeSink,
  type TransferReport,
  type TransferSink,
  transfer,
} from "../driver/index.ts";
import { warnOfOtherMode } from "./mode-warning.ts";

export interface CopyJob extends data.RoleOptions {
  readonly from: RespAddress;
  readonly to: RespAddress;
  readonly retry: data.RetryOptions;
  readonly existing: data.Existing;
  /** With `from-sherd`, only a source that can never provide a snapshot, such as Redis, is read key by key. */
  readonly snapshot: "always" | "from-sherd" | "never";
  readonly monitor: Monitor;
}

export interface Copied extends TransferReport {
  /** The databases that have keys, but were not copied because `from` names another one. */
  readonly otherDatabases: readonly number[];
}

export function copy({ from, to, retry, existing, snapshot, allowReplica, monitor }: CopyJob): Promise<Copied> {
  return data.Store.using(from, retry, (source) =>
    data.Store.using(to, retry, async (target) => {
      const databases = await data.databasesOf(source);
      const selected = new Map([...databases].filter(([database]) => database === (from.database ?? database)));
      // The counts can be incomplete, so a source without counted keys may still have some in the target's database.
      const origin = from.database ?? [...selected.keys()][0] ?? to.database;
      if (origin === (to.database ?? origin)) await mustBeTwoStores(source, target);
      await warnOfOtherMode(source, target);
      const readsSnapshot = snapshot === "always" || (snapshot === "from-sherd" && source.topology.kind === "sherd");
      const keys = { ...copySource(source, readsSnapshot, { allowReplica }), total: data.totalKeys(selected) };
      // The keys of another server may well be copied to a target without search.
      const store = storeSink(target, { existing, mayOmitIndexes: source.topology.kind !== "sherd" });
      const sink: TransferSink = (fill, extras) =>
        store((writer) => fill(intoDatabase(writer, to.database, [...selected.keys()])), extras);
      const report = await transfer(keys, {}, sink, { monitor, label: "copy" });
      return { ...report, otherDatabases: [...databases.keys()].filter((database) => !selected.has(database)) };
    }),
  );
}

/** A copy of a database onto itself would undo the writes and deletions that happen while it runs. */
async function mustBeTwoStores(source: data.Store, target: data.Store): Promise<void> {
  const identities = await data.compareIdentities(source, target);
  if (identities === "unknown") source.notify(`warning: ${data.describeUnknownIdentity(source, target)}\n`);
  if (identities !== "same") return;
  const what = target.topology.kind === "single" ? "the same server or replicate the same data" : "the same cluster";
  const detail = `The source ${source.name} and the target ${target.name} are ${what}, so the keys would be copied onto themselves.`;
  throw new SherdError("SHERD_CONFIG_INVALID", detail, { advice: "Name another cluster or database with --to." });
}

/**
 * Redirects all records to the database that `--to` names, if it names one. Keys of several databases could collide
 * there.
 */
function intoDatabase(sink: data.Sink, database: number | undefined, sources: readonly number[]): data.Sink {
  if (database === undefined) return sink;
  const seen = new Set(sources);
  const mustBeOne = (): void => {
    if (seen.size <= 1) return;
    const detail = `--to names database ${database}, but the source has keys in databases ${[...seen].join(", ")}. Name one of them in --from, or none in --to.`;
    throw new SherdError("SHERD_CONFIG_INVALID", detail);
  };
  mustBeOne();
  return {
    take(records) {
      // Another database may have received keys since the start.
      for (const record of records) seen.add(record.database);
      mustBeOne();
      return sink.take(records.map((record) => ({ ...record, database })));
    },
    leaveOut: (key) => sink.leaveOut(key),
  };
}
