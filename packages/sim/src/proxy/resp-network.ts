import type { NodeId } from "sherd/core/base";
import type { Network } from "sherd/core/env";
import { SimNetwork } from "../network/index.ts";
import type { SimHost, SimProcess } from "../node/index.ts";
import type { World } from "../world/index.ts";
import { NodeSocket } from "./node-socket.ts";

/** A seed is a name that follows its host to a new address, as in DNS. */
const SEED_PREFIX = "seed-";

/** The network between the proxies and the nodes' RESP ports. Its faults are independent of those between the nodes. */
export class RespNetwork {
  readonly network: SimNetwork;
  readonly #hosts: readonly SimHost[];

  constructor(world: World, hosts: readonly SimHost[], proxies: readonly NodeId[]) {
    const random = world.random.stream("RESP network");
    this.#hosts = hosts;
    this.network = new SimNetwork(world, [...hosts.map(({ info }) => info.id), ...proxies], {
      latencyMs: [0.05, random.pick([0.5, 0.5, 4])],
      lossProbability: 0,
      reorderProbability: 0,
      duplicateProbability: 0,
      lateProbability: random.fraction(),
      sendBufferBytes: random.pick([64, 2_048, undefined]),
    });
    for (const host of hosts) {
      host.onNode.push((_node, process) => {
        const { id, addresses } = host.info;
        const later = (event: () => void): void => world.after(0, () => process.run(event));
        process.onEnd((kind) => this.network.unbind(id, kind === "process"));
        this.network
          .bind(id, `${addresses.host}:${addresses.respPort}`, (event) => process.run(event))
          .listen((connection) => {
            const socket = new NodeSocket(connection, later, random.chance(0.5));
            socket.served = host.connections?.open(socket, false);
            return socket;
          });
      });
    }
  }

  static seedOf({ name, info }: SimHost): { readonly host: string; readonly port: number } {
    return { host: `${SEED_PREFIX}${name}`, port: info.addresses.respPort };
  }

  /** Returns a proxy's view of the network. */
  attach(proxy: NodeId, process: SimProcess): Pick<Network, "dial"> {
    const endpoint = this.network.bind(proxy, `${process.name}:1`, (event) => process.run(event));
    const resolve = (name: string): string =>
      this.#hosts.find((host) => RespNetwork.seedOf(host).host === name)?.info.addresses.host ?? name;
    return { dial: (host, port, handler) => endpoint.dial(resolve(host), port, handler) };
  }
}
