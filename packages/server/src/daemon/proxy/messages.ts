import type { ClientAddress } from "../../front/proxy/index.ts";
import type { Failure } from "../failure.ts";
import type { TcpAddress } from "./addresses.ts";
import type { ProxyLogLine } from "./log.ts";
import type { ProxySettings } from "./settings.ts";

export interface ProxyWorkerData {
  readonly settings: ProxySettings;
  /** False if the program takes no log lines. */
  readonly sendsLog: boolean;
}

export interface Listening {
  readonly kind: "listening";
  readonly addresses: readonly ClientAddress[];
  readonly http: TcpAddress | undefined;
}

/** A message from the proxy's thread to the program's thread. The only message in the other direction asks it to stop. */
export type FromProxyWorker =
  | Listening
  | { readonly kind: "ready" }
  | { readonly kind: "log"; readonly line: ProxyLogLine }
  | { readonly kind: "failed"; readonly failure: Failure };
