import type { Command } from "commander";
import type { CommandSpec, Family } from "../packages/server/src/core/execution/commands/index.ts";
import type { MetricDefinition } from "../packages/server/src/front/metrics/index.ts";

export function commandsPage(commands: readonly CommandSpec[], families: Readonly<Record<string, Family>>): string;
export function opcodesPage(commands: readonly CommandSpec[]): string;
export function configurationPage(
  settings: typeof import("../packages/server/src/daemon/settings/index.ts"),
  core: object,
): string;
export function errorsPage(catalogue: Readonly<Record<string, string>>): string;
export function metricsPage(definitions: readonly MetricDefinition<never>[]): string;
export function cliPage(program: Command, settingGroups: readonly string[]): string;
