/** The optional parts of a general run. A run either lists those that it has, or draws each from its seed. */
export type WorkloadName =
  // The probe of every shard. Only a run that lists its workloads can be without it.
  | "availability"
  // Clients on single slots
  | "atomic-reads"
  | "caches"
  | "collections"
  | "hash-order"
  | "queues"
  | "script-times"
  | "session-intruder"
  | "silent-changes"
  | "streams"
  // Clients over several shards. Migrations, which suspend expiry, need "transactions".
  | "blobs"
  | "migrations"
  | "order-modes"
  | "pipelines"
  | "tokens"
  | "transactions"
  // A run that lists "search" has no other clients. The further fields are those for text, vectors and places.
  | "search"
  | "search-aggregations"
  | "search-aliases"
  | "search-alterations"
  | "search-busy"
  | "search-further-fields"
  | "search-tag-values"
  // The clients of the RESP port use proxies. Impatient clients need "proxies".
  | "impatient-clients"
  | "proxies";

export type WorkloadNames = readonly WorkloadName[];
