import { SEEDS_MAX, SherdError } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { isHost } from "./codec.ts";
import { Backoff } from "./link.ts";
import type { PeerAddress, PeerStream } from "./stream.ts";

/** While a node is missing, a seed that has replied is dialed again after this interval. */
const PEER_SEED_REDIAL_MS = 5_000;
/**
 * With more seeds than this, those that are already connected are not dialed. Their gossip arrives anyway, and one
 * missing node would otherwise make all pairs of nodes repeat their handshakes.
 */
const REDIALED_SEEDS_MAX = 8;

interface Seed {
  readonly address: PeerAddress;
  readonly backoff: Backoff;
  stream: PeerStream | undefined;
  /** True if the address leads to this node. */
  self: boolean;
}

/** Seed addresses for discovering other nodes. Seeds are dialed only while some node is not connected. */
export class Seeds {
  readonly #seeds: readonly Seed[];

  /** Throws SHERD_CONFIG_INVALID. */
  constructor(env: Env, texts: readonly string[]) {
    if (texts.length > SEEDS_MAX) {
      throw new SherdError(
        "SHERD_CONFIG_INVALID",
        `${texts.length} seeds were given, but at most ${SEEDS_MAX} are allowed.`,
      );
    }
    this.#seeds = texts.map((text) => ({
      address: parseSeed(text),
      backoff: new Backoff(env),
      stream: undefined,
      self: false,
    }));
  }

  dialDue(
    nowMs: number,
    dial: (address: PeerAddress) => PeerStream,
    isConnected: (address: PeerAddress) => boolean,
  ): void {
    for (const seed of this.#seeds) {
      if (seed.stream !== undefined || seed.self || nowMs < seed.backoff.atMs) continue;
      if (this.#seeds.length > REDIALED_SEEDS_MAX && isConnected(seed.address))
        seed.backoff.pause(nowMs, PEER_SEED_REDIAL_MS);
      else seed.stream = dial(seed.address);
    }
  }

  /** Call when the stream led to this node. Its seed is never dialed again. */
  wasSelf(stream: PeerStream): void {
    const seed = this.#of(stream);
    if (seed !== undefined) seed.self = true;
  }

  /** Call when the stream led to another node, which sent its list of known nodes. */
  answered(stream: PeerStream, nowMs: number): void {
    const seed = this.#of(stream);
    if (seed === undefined) return;
    seed.stream = undefined;
    seed.backoff.reset();
    seed.backoff.pause(nowMs, PEER_SEED_REDIAL_MS);
  }

  failed(stream: PeerStream, nowMs: number): void {
    const seed = this.#of(stream);
    if (seed === undefined) return;
    seed.stream = undefined;
    seed.backoff.failed(nowMs);
  }

  #of(stream: PeerStream): Seed | undefined {
    return this.#seeds.find((seed) => seed.stream === stream);
  }
}

/** Throws SHERD_CONFIG_INVALID. */
export function parseSeed(text: string): PeerAddress {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host === undefined || !isHost(host) || port < 1 || port > 65_535) {
    throw new SherdError("SHERD_CONFIG_INVALID", `The seed "${text}" is not of the form host:port.`);
  }
  return { host, port };
}
