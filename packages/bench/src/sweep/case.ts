import type { Command } from "./channels.ts";
import type { System } from "./systems.ts";

/** The interfaces that users call, by their names in `--only`, in the order of the summary. */
export const INTERFACES = {
  resp: "RESP",
  proxy: "the proxy",
  client: "`@sherd/client`",
  grpc: "gRPC",
  console: "the console",
  cli: "the command line",
} as const;
export type Interface = keyof typeof INTERFACES;

/** The kinds of input, likewise. */
export const INPUTS = {
  small: "small values",
  large: "large values",
  cold: "cold cache",
  bulk: "bulk work",
} as const;
export type Input = keyof typeof INPUTS;

/** Fills an empty system. */
export type Data = (system: System) => Promise<void>;
/** The part of a round that is timed. */
export type Work = () => Promise<unknown>;

export interface Case {
  readonly via: Interface;
  readonly input: Input;
  readonly name: string;
  /** Consecutive cases with the same function share its data. */
  readonly data: Data;
  /** The best round counts, because the first ones also compile code. */
  readonly rounds: number;
  /** The times of a round are divided by this number. */
  readonly uses: number;
  /** Prepares one round. It returns undefined if the system lacks the feature. */
  prepare(system: System): Promise<Work | undefined>;
}

export type Label = Pick<Case, "via" | "input" | "name">;
/** Selects the cases of a run. */
export type Choice = (label: Label) => boolean;

export const idOf = ({ via, input, name }: Label): string => `${via}/${input}/${name}`;

export const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));

/** Maps consecutive numbers to distinct ones without an order. */
export const scattered = (at: number): number => Math.imul(at + 1, 0x9e3779b1) >>> 0;

export const commandOf = (line: string, ...more: Command): Command => [...line.split(" "), ...more];

export const NO_DATA: Data = () => Promise.resolve();
