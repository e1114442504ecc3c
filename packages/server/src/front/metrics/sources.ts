import type { StatusModel } from "../../core/node/index.ts";
import type { Connections } from "../../core/service/connection/index.ts";
import type { CertificateFacts } from "../../platform/tls/index.ts";
import type { GrpcStatistics } from "../grpc/index.ts";

/** The sources of a node's metrics. */
export interface MetricSources {
  readonly version: string;
  readonly connections: Connections;
  readonly grpc: GrpcStatistics;
  /** Returns the certificates of the ports that use TLS, under the keys `clients` and `peers`. */
  certificates(): Readonly<Record<string, CertificateFacts | undefined>>;
  inspect(): StatusModel;
}

/** The sources during one scrape, with the status model collected once. */
export interface Scrape extends Omit<MetricSources, "inspect"> {
  readonly node: StatusModel;
}

/** One line of the response. */
export interface Sample {
  /** Set if the name differs from the metric's, as with the suffixes `_bucket`, `_sum` and `_count`. */
  readonly metricName?: string;
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
}
