/** The initial values of the parameters of CONFIG SET. Each has its parameter's name in camel case, and its unit. */
export interface ParameterValues {
  readonly timeout?: number;
  readonly tcpKeepalive?: number;
  readonly trackingTableMaxKeys?: number;
  readonly maxclients?: number;
  readonly slowlogLogSlowerThan?: number;
  readonly slowlogMaxLen?: number;
  readonly commandlogRequestLargerThan?: number;
  readonly commandlogLargeRequestMaxLen?: number;
  readonly commandlogReplyLargerThan?: number;
  readonly commandlogLargeReplyMaxLen?: number;
  readonly latencyMonitorThreshold?: number;
  readonly searchDefaultDialect?: number;
  readonly rdbTarget?: "any" | "redis" | "valkey";
  readonly latencyTrackingInfoPercentiles?: string;
}

/** The type of each setting's value. `SETTINGS` has a row for each property. */
export interface SettingValues extends ParameterValues {
  readonly cluster?: string;
  readonly name?: string;
  readonly zone?: string;
  readonly machine?: string;
  readonly join?: readonly string[];
  readonly joinToken?: string;
  readonly stopWaitSeconds?: number;
  readonly closeWhenCutOff?: boolean;
  readonly data?: string;
  readonly preset?: "redis" | "cluster";
  readonly nodes?: number;
  readonly shards?: number;
  readonly replicas?: number;
  readonly host?: string;
  readonly listen?: string;
  readonly respPort?: number;
  readonly clusterPort?: number;
  readonly grpcPort?: number;
  readonly peerPort?: number;
  readonly httpPort?: number;
  readonly proxyPort?: number;
  readonly seeds?: readonly string[];
  readonly respPortMode?: "cluster" | "standalone" | "single";
  readonly reportedRole?: "all" | "elected";
  readonly memoryMib?: number;
  readonly cacheMib?: number;
  readonly walRetentionMib?: number;
  readonly grpcDeadlineMs?: number;
  readonly maxInflight?: number;
  readonly logRequests?: boolean;
  readonly logLevel?: "debug" | "info" | "warn" | "error";
  readonly logFormat?: "text" | "json";
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsCa?: string;
  readonly tlsClientAuth?: "no" | "optional" | "require";
  readonly peerTlsCert?: string;
  readonly peerTlsKey?: string;
  readonly peerTlsCa?: string;
  readonly aclFile?: string;
  readonly requirePass?: string;
  readonly openSentinel?: boolean;
  readonly insecure?: boolean;
  readonly console?: "no" | "protected" | "yes";
  readonly consoleHosts?: string;
  readonly enableDebugCommand?: "no" | "local" | "yes";
}
