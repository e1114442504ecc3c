import { freePorts } from "./ports.ts";
import type { NodeSpec } from "./process-cluster.ts";
import { SherdProcess } from "./sherd-process.ts";

type Nodes = { readonly file: { readonly nodes: readonly Pick<NodeSpec, "host" | "respPort">[] } };

export interface ProxyProcessOptions {
  /** The cluster of `--standby-url`. */
  readonly standby?: Nodes;
  /** The port for clients. The default is a free one. */
  readonly port?: number;
  /** Also opens the HTTP port, for which the proxy loads a library. */
  readonly http?: boolean;
  /** Further arguments of `sherd proxy`. */
  readonly args?: readonly string[];
  /** A wrapper command. See `SherdProcess`. */
  readonly runner?: readonly string[];
  /** The `sherd` executable of another version. */
  readonly cli?: string;
}

const HOST = "127.0.0.1";
const urlOf = ({ file }: Nodes): string =>
  `redis://${file.nodes.map((node) => `${node.host}:${node.respPort}`).join(",")}`;

/** A `sherd proxy` process in front of a cluster. `output` has its log. It exits when this process exits. */
export class ProxyProcess extends SherdProcess {
  readonly host: string = HOST;
  readonly port: number;
  /** Set if the options have asked for it. */
  readonly httpPort: number | undefined;

  /** Starts a proxy without waiting for `ready`. */
  static async spawn(cluster: Nodes, options: ProxyProcessOptions = {}): Promise<ProxyProcess> {
    const [free, httpPort] = await freePorts(options.http === true ? 2 : 1);
    return new ProxyProcess(cluster, options, options.port ?? (free as number), httpPort);
  }

  private constructor(cluster: Nodes, options: ProxyProcessOptions, port: number, httpPort: number | undefined) {
    const args = ["proxy", "--url", urlOf(cluster), "--listen", `${HOST}:${port}`, "--supervised"];
    if (options.standby !== undefined) args.push("--standby-url", urlOf(options.standby));
    if (httpPort !== undefined) args.push("--http-listen", `${HOST}:${httpPort}`);
    super([...args, ...(options.args ?? [])], options.runner, options.cli);
    this.port = port;
    this.httpPort = httpPort;
  }

  get url(): string {
    return `redis://${this.host}:${this.port}`;
  }
}
