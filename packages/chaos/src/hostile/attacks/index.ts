/** attacks: one file per category. Each attack counts its outcomes and marks those that are failures. */
import type { Attack } from "../attack.ts";
import { connections } from "./connections.ts";
import { expensiveAttacks } from "./expensive-commands.ts";
import { floods } from "./floods.ts";
import { limits } from "./limits.ts";
import { otherPorts } from "./other-ports.ts";
import { respBytes } from "./resp-bytes.ts";

export const attacks: readonly Attack[] = [
  ...respBytes,
  ...connections,
  ...floods,
  ...expensiveAttacks,
  ...limits,
  ...otherPorts,
];
