/** A group of related commands. COMMAND DOCS reports its name as `group`. */
export interface Family {
  /** The heading in the command reference. */
  readonly heading: string;
  /** The ACL category that contains all commands of the family. Null if Redis has no such category. */
  readonly aclCategory: `@${string}` | null;
  /**
   * True if the family's commands work on collections, which are stored as B+trees. Their handlers may throw
   * `ReplyError` or `CommandAborted` (`machinery/runtime/abort.ts`).
   */
  readonly isCollection?: true;
}

const families = {
  string: { heading: "Strings", aclCategory: "@string" },
  bitmap: { heading: "Bitmaps", aclCategory: "@bitmap" },
  hash: { heading: "Hashes", aclCategory: "@hash", isCollection: true },
  list: { heading: "Lists", aclCategory: "@list", isCollection: true },
  set: { heading: "Sets", aclCategory: "@set", isCollection: true },
  "sorted-set": { heading: "Sorted sets", aclCategory: "@sortedset", isCollection: true },
  stream: { heading: "Streams", aclCategory: "@stream", isCollection: true },
  hyperloglog: { heading: "HyperLogLogs", aclCategory: "@hyperloglog" },
  geo: { heading: "Geospatial indexes", aclCategory: "@geo", isCollection: true },
  json: { heading: "JSON documents", aclCategory: "@json" },
  bloom: { heading: "Bloom filters", aclCategory: "@bloom" },
  search: { heading: "Search", aclCategory: "@search" },
  sort: { heading: "Sorting", aclCategory: null, isCollection: true },
  generic: { heading: "Keys", aclCategory: "@keyspace" },
  transactions: { heading: "Transactions", aclCategory: "@transaction" },
  sessions: { heading: "Client sessions", aclCategory: "@connection" },
  proxy: { heading: "The proxy", aclCategory: "@connection" },
  // The category @pubsub follows from the flag "pubsub", which PUBSUB HELP does not have.
  pubsub: { heading: "Publish and subscribe", aclCategory: null },
  connection: { heading: "Connection", aclCategory: "@connection" },
  server: { heading: "Server", aclCategory: null },
  cluster: { heading: "Cluster", aclCategory: null },
  scripting: { heading: "Scripts and functions", aclCategory: "@scripting" },
} as const;

export type FamilyName = keyof typeof families;

/** All families, in the order of the command reference. */
export const FAMILIES: Readonly<Record<FamilyName, Family>> = families;
