import { encodeCommand } from "@sherd/client/protocol";
import { latin1, latin1Bytes } from "../../base/index.ts";
import type { LaneState } from "../../execution/commands/index.ts";

/** What the clients of a lane have in common. */
export interface LaneIdentity {
  /** Equal identities have equal keys. It contains the password, so it must not be logged. */
  readonly key: string;
  readonly user: string;
  /** The commands that give a new connection this identity. */
  readonly commands: readonly Uint8Array[];
}

/** `login` is the client's AUTH command, and `state` is what its home has confirmed after that. */
export function laneIdentityOf({ user, setup }: LaneState, login: Uint8Array | undefined): LaneIdentity {
  const commands = [...(login ? [login] : []), ...setup.map((words) => encodeCommand(words.map(latin1Bytes)))];
  return { key: [user, ...commands.map((command) => latin1(command))].join("\n"), user, commands };
}
