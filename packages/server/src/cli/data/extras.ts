/** What an export holds besides keys. */
export interface Extras {
  /** The sources of the scripts that SCRIPT LOAD has stored. */
  readonly scripts: readonly Uint8Array[];
  /** The sources of function libraries. */
  readonly functions: readonly Uint8Array[];
  /** Lines of ACL LIST, with one character for each byte. */
  readonly users: readonly string[];
  /** The Unix time of the cluster snapshot, if the keys come from one. */
  readonly snapshotAtMs?: number | undefined;
  /** The id of the cluster that the snapshot was taken from. */
  readonly cluster?: string | undefined;
}

export const NO_EXTRAS: Extras = { scripts: [], functions: [], users: [] };
