import { type Command, InvalidArgumentError, Option } from "commander";
import type { SelectionOptions } from "../options/selection.ts";
import { parseFixedTime } from "./restore-time.ts";

export interface UndoOptions extends SelectionOptions {
  /** The id of a flush, or true for a window. */
  readonly undo?: string | true;
  readonly from?: number;
  readonly to?: number;
  readonly all?: true;
  readonly dryRun?: true;
  readonly intoPrefix?: string;
}

const OTHER_MODES = ["list", "at", "before", "follow", "startOver", "promote", "output"];
const OF_A_RESTORE = ["users", "settings", "replace", "skipExisting", "intoDatabase", "yes"];
const ONLY_WITH_UNDO = { from: "--from", to: "--to", all: "--all", dryRun: "--dry-run", intoPrefix: "--into-prefix" };

const parseTime = (text: string): number => parseFixedTime(text, Date.now());

function parsePrefix(text: string): string {
  if (text === "") throw new InvalidArgumentError("The prefix must not be empty.");
  return text;
}

export const addUndoOptions = (command: Command): Command =>
  command
    .addOption(
      new Option(
        "--undo [id]",
        "undo a flush that --list shows, the lines of `sherd changes` in --keys-from, or the writes from --from to --to; later writes stay",
      ).conflicts([...OTHER_MODES, ...OF_A_RESTORE]),
    )
    .option("--from <time>", "with --undo: the last time before the mistake, such as 2027-01-12T09:41:07Z", parseTime)
    .option("--to <time>", "with --undo: the time of the last write that is undone", parseTime)
    .addOption(new Option("--all", "with --undo: undo the writes to all keys").conflicts(["match", "keysFrom"]))
    .option("--dry-run", "with --undo: only show what would change")
    .option(
      "--into-prefix <prefix>",
      "with --undo: store the old value of each conflict under this prefix, unless that key exists",
      parsePrefix,
    );

export function checkUndoOptions(command: Command): void {
  const options = command.opts<UndoOptions>();
  const { undo, from, to } = options;
  const refuse = (text: string): never => command.error(`error: ${text}`);
  if (undo === undefined) {
    for (const [name, flag] of Object.entries(ONLY_WITH_UNDO))
      if (name in options) refuse(`option '${flag}' needs option '--undo'`);
  } else if (undo !== true) {
    if ((from ?? to) !== undefined) refuse("option '--undo' takes either an id, or '--from' and '--to'");
  } else if (from === undefined || to === undefined) {
    if ((from ?? to) !== undefined || options.keysFrom === undefined)
      refuse(
        "option '--undo' needs the id of a flush that '--list' shows, lines of 'sherd changes' in '--keys-from', or both '--from' and '--to'",
      );
  } else if (from >= to) refuse("the time of '--from' must be before that of '--to'");
  else if ((options.all ?? options.match ?? options.keysFrom ?? options.database) === undefined)
    refuse(
      "option '--undo' also reverts the good writes of the window, so choose the keys with '--match', '--keys-from' or '--database', or pass '--all'",
    );
}
