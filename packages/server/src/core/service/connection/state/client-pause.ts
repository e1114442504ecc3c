import { type CommandSpec, findSubcommand } from "../../../execution/commands/index.ts";

/** The commands that CLIENT PAUSE holds. */
export const PauseMode = { none: 0, writes: 1, all: 2 } as const;
export type PauseMode = (typeof PauseMode)[keyof typeof PauseMode];

/** The commands that publish. CLIENT PAUSE counts them as writes, because their messages go to other nodes. */
export const PUBLISHES: ReadonlySet<string> = new Set(["publish", "spublish"]);

/**
 * The state of CLIENT PAUSE. Connections hold their commands, in order, until the pause ends. The pause affects only
 * the clients of this node: replication and the clients of other nodes continue.
 */
export class ClientPause {
  mode: PauseMode = PauseMode.none;
  #untilMs = 0;

  /** If a pause is already active, the stricter mode and the later deadline apply. */
  begin(mode: PauseMode, untilMs: number): void {
    if (mode > this.mode) this.mode = mode;
    this.#untilMs = Math.max(this.#untilMs, untilMs);
  }

  holds(write: boolean): boolean {
    return this.mode !== PauseMode.none && (write || this.mode === PauseMode.all);
  }

  /**
   * Whether the pause holds a local command. CLIENT is never held, so that CLIENT UNPAUSE can run. Nor are a proxy's
   * probes, so that it does not take the pause for a hang.
   */
  holdsCommand(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
    if (this.mode === PauseMode.none || spec.name === "client" || spec.family === "proxy") return false;
    const [first] = args;
    const { name, flags } = (first && findSubcommand(spec, first)) ?? spec;
    return this.holds(flags.includes("write") || PUBLISHES.has(name));
  }

  /** Returns true if a pause was active. */
  end(): boolean {
    const was = this.mode !== PauseMode.none;
    this.mode = PauseMode.none;
    this.#untilMs = 0;
    return was;
  }

  /** Undefined if no pause is active. */
  get endsMs(): number | undefined {
    return this.mode === PauseMode.none ? undefined : this.#untilMs;
  }
}
