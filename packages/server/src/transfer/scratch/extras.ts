import { userLine } from "../../core/execution/acl/index.ts";
import { mergeByRecency, ScriptTexts, StoredLibraries } from "../../core/execution/scripting/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import type { Keyspace } from "../../core/storage/store/index.ts";
import {
  describeFunctions,
  describeScripts,
  describeSuspension,
  describeUsers,
  type Extras,
  type IndexArgs,
} from "../data/index.ts";

/** Collects the scripts, functions and indexes of shards whose store has been flushed. */
export function extrasOf(shards: readonly { readonly keyspace: Keyspace }[], usersOf: ClusterMap | undefined): Extras {
  const loaded = shards.map(({ keyspace }) => {
    const texts = new ScriptTexts();
    texts.load(keyspace.systemNames(ScriptTexts.rowPrefix), (name) => keyspace.system(name));
    return texts.all.filter(({ pinned }) => pinned);
  });
  // A target that cannot hold them all evicts those that it gets first.
  const scripts = mergeByRecency(loaded).map(({ bytes }) => bytes);
  const users = (usersOf?.users?.list ?? []).map(userLine);
  const [newest] = shards
    .map(({ keyspace }) => new StoredLibraries(keyspace).current)
    .sort((one, other) => other.version - one.version);
  const functions = newest?.libraries.all.map(({ code }) => code) ?? [];
  const indexes = (newest?.libraries.indexes ?? []).map(({ args, aliases }) => ({
    args: args as IndexArgs,
    aliases: aliases.map((alias) => Buffer.from(alias, "latin1")),
  }));
  return { scripts, functions, indexes, users };
}

/** Lines for the report. */
export const describeExtras = ({ expirySuspended = [], scripts, functions, users }: Extras): string =>
  describeSuspension(expirySuspended) +
  describeScripts({ texts: scripts }) +
  describeFunctions({ texts: functions }) +
  describeUsers(users.length);
