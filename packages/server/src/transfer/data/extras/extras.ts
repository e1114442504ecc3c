import { databaseSetOf, describeDatabases } from "../../../core/base/index.ts";
import type { IndexEntry } from "../indexes/index-definition.ts";

/** What an export holds besides keys. */
export interface Extras {
  /** The sources of the scripts that SCRIPT LOAD has stored. */
  readonly scripts: readonly Uint8Array[];
  /** The sources of function libraries. */
  readonly functions: readonly Uint8Array[];
  /** The definitions of search indexes, which belong to database 0. */
  readonly indexes: readonly IndexEntry[];
  /** Lines of ACL LIST, with one character for each byte. */
  readonly users: readonly string[];
  /** The Unix time of the cluster snapshot, if the keys come from one. */
  readonly snapshotAtMs?: number | undefined;
  /** The id of the cluster that the snapshot was taken from. */
  readonly cluster?: string | undefined;
  /** The databases in which expiry was suspended, if there were any. */
  readonly expirySuspended?: readonly number[] | undefined;
}

/** What the first line of an export says about the source of its keys. */
export type Origin = Pick<Extras, "snapshotAtMs" | "cluster" | "expirySuspended">;

export const NO_EXTRAS: Extras = { scripts: [], functions: [], indexes: [], users: [] };

/** A line for the report of an export, or nothing. */
export const describeSuspension = (databases: readonly number[]): string =>
  databases.length === 0
    ? ""
    : `warning: expiry is suspended in ${describeDatabases(databaseSetOf(databases))}, so the keys are those of a standby or an unfinished migration\n`;
