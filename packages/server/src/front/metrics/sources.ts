import type { Connections } from "../../core/client/index.ts";
import type { StatusModel } from "../../core/node/index.ts";
import type { CertificateFacts } from "../../platform/tls/index.ts";
import type { GrpcStatistics } from "../grpc/index.ts";

/** Where the numbers of a node are. */
export interface MetricSources {
  readonly version: string;
  readonly connections: Connections;
  readonly grpc: GrpcStatistics;
  /** By ports: clients, peers; those that speak TLS. */
  certificates(): Readonly<Record<string, CertificateFacts | undefined>>;
  inspect(): StatusModel;
}

/** The same, as of one moment. */
export interface Moment extends Omit<MetricSources, "inspect"> {
  readonly node: StatusModel;
}

/** One line of the page. */
export interface Sample {
  /** If it is not the metric's: `..._bucket`, `..._sum`, `..._count`. */
  readonly metricName?: string;
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
}
