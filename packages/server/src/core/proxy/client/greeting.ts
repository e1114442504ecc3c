import { encodeCommand } from "@sherd/client/protocol";
import { latin1Bytes } from "../../base/index.ts";
import type { ConnectionState, LaneState } from "../../execution/commands/index.ts";
import type { ProxyOptions } from "../options.ts";
import type { Sites, Target } from "../sites/index.ts";
import { type Frame, jsonOf } from "../wire/index.ts";

/** What a new connection must know about its client. */
export interface Identity {
  readonly token: string;
  /** The client's SHERD.VIA and AUTH commands. */
  readonly via: Uint8Array;
  readonly login: Uint8Array | undefined;
  readonly state: ConnectionState | undefined;
  /** The client has sent a write, which a later WAIT must cover. */
  readonly hasWritten: boolean;
}

/** The commands of a handshake, which give a new connection its client's state. */
export class Greeting {
  readonly commands: Uint8Array[];

  constructor({ token, via, login, state, hasWritten }: Identity, order: ProxyOptions["orderedPipelines"]) {
    const restore = (state?.restore ?? []).map((words) => encodeCommand(words.map(latin1Bytes)));
    this.commands = [via, ...(login === undefined ? [] : [login]), ...restore];
    const options = [...(hasWritten ? ["WRITTEN"] : []), ...(order === undefined ? [] : ["ORDER", order])];
    if (this.commands.length > 1 || options.length > 0)
      this.commands.push(encodeCommand(["SHERD.VIA", token, ...options]));
  }

  /** The last command is always SHERD.VIA, so its reply shows which user the new connection really has. */
  laneStateIn(replies: readonly Frame[]): LaneState | undefined {
    const last = replies[this.commands.length - 1];
    return last && jsonOf<ConnectionState>(last)?.lane;
  }

  /** Returns the reply to the first SHERD.VIA, unless it is from a node that must not get the client's commands. */
  stateIn([first]: readonly Frame[], { site }: Target, { hasStandby }: Sites): ConnectionState | undefined {
    const state = first && jsonOf<ConnectionState>(first);
    if (state === undefined || state.clusterId !== site.view?.clusterId) return undefined;
    return state.isDemoted && hasStandby ? undefined : state;
  }
}
