import { Namespaces } from "./namespaces.ts";
import { SmallDisk } from "./small-disk.ts";

export interface EnvironmentOptions {
  /** The prefix of every namespace, device and mount that is created. */
  readonly prefix: string;
  readonly names: readonly string[];
  readonly disk: boolean;
  readonly partition: boolean;
}

/** The environment of the nodes: their network, and a small disk for one of them. */
export class Environment {
  readonly network: Namespaces | undefined;
  readonly disk: SmallDisk | undefined;
  /** The node whose data is on the small disk. */
  readonly diskNode: string;
  /** The requested features that this host cannot provide, each with the reason. */
  readonly skipped: readonly string[];
  readonly #names: readonly string[];

  private constructor(
    options: EnvironmentOptions,
    network: Namespaces | undefined,
    disk: SmallDisk | undefined,
    skipped: string[],
  ) {
    this.#names = options.names;
    this.network = network;
    this.disk = disk;
    this.diskNode = options.names.at(-1) as string;
    this.skipped = skipped;
  }

  static async prepare(options: EnvironmentOptions): Promise<Environment> {
    const skipped: string[] = [];
    const made = <T extends object>(what: string, result: T | string): T | undefined => {
      if (typeof result !== "string") return result;
      skipped.push(`${what}: ${result}`);
      return undefined;
    };
    const network = options.partition
      ? made("partition", await Namespaces.create(options.prefix, options.names))
      : undefined;
    if (network?.slowReason !== undefined) skipped.push(`slow links: ${network.slowReason}`);
    const disk = options.disk ? made("disk", await SmallDisk.mount(options.prefix)) : undefined;
    return new Environment(options, network, disk, skipped);
  }

  /** Returns a node's address. Each node has two, and switches to the other one whenever it moves. */
  host(name: string, addressVersion: number): string {
    if (this.network !== undefined) return this.network.host(name, addressVersion);
    // Only Linux treats all of 127.0.0.0/8 as loopback addresses.
    if (process.platform !== "linux") return "127.0.0.1";
    return `127.0.${addressVersion % 2}.${this.#names.indexOf(name) + 1}`;
  }

  runner(name: string): readonly string[] {
    return this.network?.runner(name) ?? [];
  }

  /** Removes the network and the disk. The nodes must have exited. */
  async dispose(): Promise<void> {
    try {
      await this.network?.dispose();
    } finally {
      await this.disk?.unmount();
    }
  }
}
