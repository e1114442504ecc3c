import type { Command } from "commander";
import { addJsonOption, type ReportOptions } from "../admin/report.ts";

export interface SetupOptions extends ReportOptions {
  readonly directory: string;
}

export const DIRECTORY_DEFAULT = "setup";

export const addSetupOptions = (command: Command): Command =>
  addJsonOption(command).option("--directory <path>", "the directory that `sherd init` has written", DIRECTORY_DEFAULT);
