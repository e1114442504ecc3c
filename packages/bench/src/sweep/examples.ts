/** The cases that are derived from the example of each command in the command table. */
import {
  CASES,
  covers,
  type Case as Example,
  type Exemption,
  SCRIPTS,
  specsOf,
  VALUES,
  valueKindOf,
} from "@sherd/sim/examples";
import { type Case, type Choice, commandOf, type Data, times } from "./case.ts";
import type { Command } from "./channels.ts";
import { type Route, Sherd, type System } from "./systems.ts";
import { createOriginals, originalOf, type Size, type Words } from "./values.ts";

/** These commands have an example, but no case. */
export const NOT_TIMED: readonly Exemption[] = [
  { reason: "It waits for a replica, and the sweep has none.", of: "wait waitaof" },
];

/** These examples need a string that is a number, or take quadratic time. */
const ONLY_SMALL = /(INCR|DECR)\w* string|\$write|FCALL write|LCS/;
/** The uses of an example in a round with small values. A gRPC call costs as much as many commands. */
const SMALL_USES: Readonly<Record<Route, number>> = { resp: 100, proxy: 60, client: 60, grpc: 10, console: 40 };
/** Likewise, with other inputs. */
const USES = { keyless: 10, large: 2, cold: 20 } as const;
/** The keys with higher numbers are not used before they are cold. */
const FIRST_COLD_USE = 1_000;

const wordsBySystem = new Map<System, Words>();

const originals: Data = async (system) => {
  wordsBySystem.set(system, await createOriginals(system));
};

const hasKeys = ({ text }: Example): boolean => text.includes("#");
const keysOf = ({ commands }: Example, use: number): string[] =>
  [...new Set(commands.flat())].filter((word) => word.includes("#")).map((word) => word.replace("#", `${use}`));
const hasValues = (example: Example): boolean => keysOf(example, 0).some((key) => valueKindOf(key) in VALUES);
const isRead = (example: Example): boolean => specsOf(example).every(({ flags }) => flags.includes("readonly"));
const canBeLarge = (example: Example): boolean => hasValues(example) && !ONLY_SMALL.test(example.text);

/** Returns the commands that give the keys of these uses their values, or remove them. */
function resetting(example: Example, size: Size, uses: readonly number[]): Command[] {
  const keys = [...new Set(uses)].flatMap((use) => keysOf(example, use));
  const commands = keys.map((key) =>
    valueKindOf(key) in VALUES ? ["COPY", originalOf(valueKindOf(key), size), key, "REPLACE"] : ["DEL", key],
  );
  const moved = example.text.startsWith("MOVE") ? ["SELECT 1", `DEL ${keys.join(" ")}`, "SELECT 0"] : [];
  return [...commands, ...moved.map((line) => commandOf(line))];
}

function commandsOf(system: System, { commands }: Example, uses: readonly number[]): Command[] {
  const words = wordsBySystem.get(system) ?? {};
  return uses.flatMap((use) =>
    commands.map((command) => command.map((word) => words[word] ?? word.replace("#", `${use}`))),
  );
}

function warmCase(via: Route, size: Size, example: Example): Case {
  const count = size === "large" ? USES.large : hasKeys(example) ? SMALL_USES[via] : USES.keyless;
  // A large value takes long to copy, so reads share one.
  const uses = times(count, (use) => (size === "large" && isRead(example) ? 0 : use));
  return {
    via,
    input: size,
    name: example.text,
    data: originals,
    rounds: via === "resp" && size === "small" ? 3 : 2,
    uses: count,
    async prepare(system) {
      await system.send(resetting(example, size, uses));
      return (await system.channel(via)).prepare(commandsOf(system, example, uses));
    },
  };
}

/** Each case has keys of its own, which are written before a restart. Valkey has all its keys in memory. */
function coldCases(examples: readonly Example[], isChosen: Choice): Case[] {
  const plans = (["small", "large"] as const)
    .flatMap((size) => examples.filter(size === "small" ? hasValues : canBeLarge).map((example) => ({ size, example })))
    .map(({ size, example }, at) => {
      const uses = times(size === "small" ? USES.cold : 1, (use) => FIRST_COLD_USE + at * USES.cold + use);
      return { size, example, uses, name: `${example.text} (${size})` };
    })
    .filter(({ name }) => isChosen({ via: "resp", input: "cold", name }));
  const data: Data = async (system) => {
    await originals(system);
    for (const { size, example, uses } of plans) await system.send(resetting(example, size, uses));
    if (!(system instanceof Sherd)) return;
    await system.restart();
    await system.send(Object.values(SCRIPTS).map((script) => ["SCRIPT", "LOAD", script]));
  };
  return plans.map(({ size, example, uses, name }) => ({
    via: "resp",
    input: "cold",
    name,
    data,
    rounds: 1,
    uses: uses.length,
    async prepare(system) {
      // The restart has also discarded the compiled code.
      await (await warmCase("resp", size, example).prepare(system))?.();
      return (await system.channel("resp")).prepare(commandsOf(system, example, uses));
    },
  }));
}

const EXAMPLES: readonly Example[] = CASES.filter(
  (example) => !specsOf(example).some((spec) => NOT_TIMED.some((exemption) => covers(exemption, spec))),
);

/**
 * gRPC and the client's `command` have no connection of their own, so they take single commands with keys. Only reads
 * of large values go through all interfaces, because a write's arguments and reply are as small as with a small value.
 */
export function exampleCases(isChosen: Choice): Case[] {
  const single = EXAMPLES.filter((example) => example.commands.length === 1 && hasKeys(example));
  const warm = (["resp", "proxy", "client", "grpc", "console"] as const).flatMap((via) => {
    const examples = via === "client" || via === "grpc" ? single : EXAMPLES;
    const large = examples.filter((example) => canBeLarge(example) && (via === "resp" || isRead(example)));
    return [
      ...examples.map((example) => warmCase(via, "small", example)),
      ...large.map((example) => warmCase(via, "large", example)),
    ];
  });
  return [...warm.filter(isChosen), ...coldCases(single, isChosen)];
}
