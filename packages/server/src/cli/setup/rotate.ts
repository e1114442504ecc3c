import { SherdError } from "../../core/base/index.ts";
import * as folders from "../../setup/index.ts";
import { type CaOptions, rotateCa } from "./rotate-ca.ts";
import { beginRotation, finishRotation } from "./rotate-passwords.ts";
import type { Change, OpenSetup } from "./step.ts";

export function rotation(open: OpenSetup, names: readonly string[], options: CaOptions): Change | Promise<Change> {
  if (names.join() === folders.CA) return rotateCa(open, options);
  const users = folders.usersOf(open.setup);
  const other = names.find((name) => !users.includes(name));
  if (other !== undefined) {
    const detail =
      other === folders.CA ? "The CA needs a command of its own." : `The setup has no user ${JSON.stringify(other)}.`;
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `${detail} Name \`${folders.CA}\`, or some of these: ${users.join(", ")}.`,
    );
  }
  return options.finish === true ? finishRotation(open, names, options.timeout) : beginRotation(open, names);
}
