import type { KeyWrite } from "../../checkers/index.ts";
import type { Random } from "../../world/index.ts";
import type { ProxyFaults } from "../faults.ts";
import type { SimProxy } from "../sim-proxy.ts";
import { ImpatientClient, type Peers } from "./client.ts";
import { addTo, addUndeclared, drawPipeline, type Keys, keysOf, type Request } from "./requests.ts";
import type { Situation } from "./situations.ts";

const CLIENTS = 3;
const RESENDS_MAX = 2;
/** The keys change after this many writes. In a long history, some abandoned pop would explain any lost element. */
const WRITES_PER_KEYS = 20;
const SITUATION_EVERY_MS = 1_000;

/** A few clients of one proxy that write to the same keys. */
export class Team implements Peers {
  readonly proxy: SimProxy;
  readonly database: number;
  readonly writesByKey: Map<string, KeyWrite[]> = new Map();
  readonly #name: string;
  readonly #random: Random;
  readonly #clients: readonly ImpatientClient[];
  #writes = 0;
  #isStopped = false;

  constructor(name: string, proxy: SimProxy, database: number) {
    this.proxy = proxy;
    this.database = database;
    this.#name = name;
    this.#random = proxy.world.random.stream(`team ${name}`);
    this.#clients = Array.from({ length: CLIENTS }, (_, at) => new ImpatientClient(`impatient ${name}/${at}`, this));
  }

  get isIdle(): boolean {
    return this.#clients.every(({ isIdle }) => isIdle);
  }

  get #keys(): Keys {
    return keysOf(`${this.#name}:${Math.floor(this.#writes / WRITES_PER_KEYS)}`);
  }

  start(thinkMsMax: number): void {
    const random = this.#random;
    const next = (): void => {
      this.#send(drawPipeline(random, this.#keys), random.below(RESENDS_MAX + 1));
      if (!this.#isStopped) this.proxy.world.after(random.between(0, thinkMsMax), next);
    };
    next();
  }

  repeat(situation: Situation, faults: ProxyFaults): void {
    if (this.#isStopped) return;
    const { proxy } = this;
    const client = this.#clients.find(({ isIdle }) => isIdle);
    if (client !== undefined) situation.play({ client, key: this.#keys.logs[0], proxy, faults });
    proxy.world.after(SITUATION_EVERY_MS, () => this.repeat(situation, faults));
  }

  stop(): void {
    this.#isStopped = true;
  }

  #send(requests: readonly Request[], resends: number): void {
    const idle = this.#clients.filter(({ isIdle }) => isIdle);
    if (idle.length > 0 && !this.#isStopped) this.#random.pick(idle).send(requests, resends);
  }

  record({ keys, isPop, needsNotice, isUndeclared }: Request): KeyWrite {
    this.#writes += 1;
    const write = {
      name: `${this.#name}w${this.#writes}`,
      isPop: isPop === true,
      needsNotice: needsNotice === true,
      isUndeclared: isUndeclared === true,
      sent: this.proxy.world.moment(),
      isAcknowledged: false,
    };
    for (const key of keys) this.writesByKey.set(key, [...(this.writesByKey.get(key) ?? []), write]);
    return write;
  }

  /** A client that is already connected has the best chance to overtake an abandoned write. */
  onAbandoned(requests: readonly Request[]): void {
    const random = this.#random;
    const keys = requests.flatMap((request) => request.keys);
    if (random.chance(0.6)) this.#send([addTo(random.pick(keys))], 0);
    if (random.chance(0.6)) this.#send([addUndeclared(random.pick(requests[0]?.keys ?? keys))], 0);
  }
}
