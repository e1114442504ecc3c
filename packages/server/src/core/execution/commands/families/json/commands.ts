import type { CommandSpec } from "../../types.ts";
import { jsonArrayCommands } from "./arrays.ts";
import { jsonDeleteCommands } from "./delete.ts";
import { jsonGetCommands } from "./get.ts";
import { jsonInspectCommands } from "./inspect.ts";
import { jsonScalarCommands } from "./scalars.ts";
import { jsonSetCommands } from "./set.ts";

export const jsonCommands: readonly CommandSpec[] = [
  ...jsonGetCommands,
  ...jsonSetCommands,
  ...jsonDeleteCommands,
  ...jsonScalarCommands,
  ...jsonArrayCommands,
  ...jsonInspectCommands,
];
