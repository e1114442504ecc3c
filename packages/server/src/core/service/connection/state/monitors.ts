import {
  type CommandSpec,
  findSubcommand,
  monitorLine,
  type Reply,
  scriptCallsOf,
} from "../../../execution/commands/index.ts";
import { redactedCommand, withSubcommand } from "../../statistics/index.ts";
import type { Client } from "./client.ts";

const MIB = 1024 * 1024;
/** A MONITOR client with more unread output than this is disconnected. */
export const MONITOR_OUTPUT_BYTES_MAX: number = 8 * MIB;

/** The clients that sent MONITOR. */
export class Monitors {
  readonly #clients: Set<Client> = new Set();

  get size(): number {
    return this.#clients.size;
  }

  add(client: Client): void {
    this.#clients.add(client);
  }

  remove(client: Client): void {
    this.#clients.delete(client);
  }

  /** Shows a client's command. As in Redis, admin commands are left out, because they may contain secrets. */
  show(from: Client, spec: CommandSpec, args: readonly Uint8Array[], wallMs: number): void {
    const [name] = args;
    const sub = spec.opcode > 0 || name === undefined ? undefined : findSubcommand(spec, name);
    if ((sub ?? spec).flags.includes("admin")) return;
    const shown =
      sub === undefined
        ? redactedCommand(spec, args, from.spelling)
        : redactedCommand(sub, args.slice(1), withSubcommand(from.spelling, spec, name as Uint8Array));
    this.#send(monitorLine(from.database, from.address, shown), wallMs);
  }

  /** Shows the commands that scripts called, which are attached to the reply of the script or EXEC. */
  showScriptCalls(from: Client, reply: Reply, wallMs: number): void {
    const calls = scriptCallsOf(reply);
    if (calls === undefined) return;
    for (const line of calls.lines) this.#send(line, wallMs);
    if (calls.omitted > 0) this.#send(`[${from.database} lua] "... (${calls.omitted} more commands)"`, wallMs);
  }

  #send(line: string, wallMs: number): void {
    const text = `${(wallMs / 1000).toFixed(6)} ${line}`;
    for (const monitor of this.#clients) {
      // A monitor that does not read must not make the node buffer without limit.
      if (monitor.unsentBytes + text.length > MONITOR_OUTPUT_BYTES_MAX) monitor.kill();
      else monitor.sendUnsolicited({ type: "simple", text });
    }
  }
}
