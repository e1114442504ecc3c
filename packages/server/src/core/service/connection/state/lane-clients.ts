import type { CommandSpec } from "../../../execution/commands/index.ts";
import type { Lane } from "../requests/index.ts";

/** The number of clients that a node remembers. Beyond it, the half that has been idle for longest is forgotten. */
export const LANE_CLIENTS_MAX = 4_096;
const NAME_CHARACTERS_MAX = 128;

/** A proxy's client, with the commands that it has sent over the lanes to this node. */
interface LaneClient {
  readonly address: string;
  readonly name: string;
  user: string | undefined;
  commands: number;
  lastCommand: CommandSpec | undefined;
  activeMs: number;
}

/** Credits the commands of lanes to the clients that sent them. A node is not told when such a client disconnects. */
export class LaneClients {
  #byKey: Map<string, LaneClient> = new Map();
  /** A request often has many commands, which then need only one lookup. */
  #lastOrigin: Lane["origin"] | undefined;
  #last: LaneClient | undefined;

  get all(): Iterable<Readonly<LaneClient>> {
    return this.#byKey.values();
  }

  count({ origin }: Lane, user: string | undefined, spec: CommandSpec | undefined, nowMs: number): void {
    if (origin !== this.#lastOrigin) {
      this.#lastOrigin = origin;
      this.#last = origin.isKnown ? this.#find(origin) : undefined;
    }
    const client = this.#last;
    if (client === undefined) return;
    client.commands += 1;
    client.user = user;
    client.lastCommand = spec ?? client.lastCommand;
    client.activeMs = nowMs;
  }

  #find(origin: Lane["origin"]): LaneClient {
    const { key } = origin;
    const known = this.#byKey.get(key);
    if (known !== undefined) return known;
    if (this.#byKey.size === LANE_CLIENTS_MAX) {
      const byActivity = [...this.#byKey].sort(([, left], [, right]) => left.activeMs - right.activeMs);
      this.#byKey = new Map(byActivity.slice(LANE_CLIENTS_MAX / 2));
    }
    const [address, name] = [origin.address, origin.name.slice(0, NAME_CHARACTERS_MAX)];
    const client = { address, name, user: undefined, commands: 0, lastCommand: undefined, activeMs: 0 };
    this.#byKey.set(key, client);
    return client;
  }
}
