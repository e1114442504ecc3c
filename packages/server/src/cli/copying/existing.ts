import { type Command, Option } from "commander";
import type { Existing } from "../../transfer/data/index.ts";

/** What `sherd import` and `sherd copy` do with keys that already exist in the target. */
export interface ExistingOptions {
  readonly replace?: true;
  readonly skipExisting?: true;
}

export function addExistingOptions(
  command: Command,
  skipHelp = "keep existing keys, and exit with 0 even if some differ",
): Command {
  return command
    .option("--replace", "overwrite existing keys (default: keep them, and exit with 1 if one differs)")
    .addOption(new Option("--skip-existing", skipHelp).conflicts("replace"));
}

export function existingOf({ replace, skipExisting }: ExistingOptions): Existing {
  if (replace === true) return "replace";
  return skipExisting === true ? "skip" : "compare";
}
