/** Relates the cases and the exemptions to the command table. */
import { allCommands, type CommandSpec } from "sherd/core/execution/commands";
import type { Case } from "./cases.ts";
import type { Exemption } from "./exemptions.ts";

export const SPECS: readonly CommandSpec[] = allCommands.flatMap((spec) => spec.subcommands ?? [spec]);

export const isNamed = ({ name }: CommandSpec, word: string): boolean => name === word || name.startsWith(`${word}|`);

export const covers = ({ of }: Exemption, spec: CommandSpec): boolean =>
  typeof of === "string" ? of.split(/\s+/).some((word) => isNamed(spec, word)) : of(spec);

export const specsOf = ({ commands }: Case): CommandSpec[] =>
  SPECS.filter(({ name }) => commands.some((words) => `${words.join("|").toLowerCase()}|`.startsWith(`${name}|`)));
