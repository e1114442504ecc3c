/** Decides which subscriptions could get keyspace events, so that a lost event closes only their connections. */

import { DATABASES, type Glob } from "../../base/index.ts";

const KEYSPACE = "__keyspace@";
const KEYEVENT = "__keyevent@";
const MISS_CHANNELS: readonly string[] = Array.from({ length: DATABASES }, (_, at) => `${KEYEVENT}${at}__:keymiss`);

/** For a pattern, only what precedes its first special character counts, so the result errs toward true. */
function mayStartWith(prefix: string, name: string, pattern: Glob | undefined): boolean {
  const special = pattern === undefined ? -1 : name.slice(0, prefix.length).search(/[*?[\\]/);
  return name.startsWith(special < 0 ? prefix : prefix.slice(0, special));
}

/** `pattern` is the compiled `name`, or undefined for a channel. */
export const mayGetEvents = (name: string, pattern?: Glob): boolean =>
  mayStartWith(KEYSPACE, name, pattern) || mayStartWith(KEYEVENT, name, pattern);

export const mayGetMisses = (name: string, pattern?: Glob): boolean =>
  mayStartWith(KEYSPACE, name, pattern) ||
  MISS_CHANNELS.some((channel) => pattern?.matches(channel) ?? name === channel);
