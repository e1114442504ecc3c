import type { ListenOptions } from "node:net";
import { fileURLToPath } from "node:url";
import { SHERD_CLI, SherdProcess } from "@sherd/testkit";
import { onTestFinished } from "vitest";
import { eventually } from "./wait.ts";

const MANAGER = fileURLToPath(new URL("../e2e/programs/socket-manager.mjs", import.meta.url));
const ENDS_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"];

/** Runs `sherd ARGS` on inherited sockets until the test finishes, and starts it again whenever it is stopped. */
export class ActivatedProxy {
  /** It has the output of all runs, and exits with the code of the first one that fails. */
  readonly manager: SherdProcess;

  constructor(sockets: readonly ListenOptions[], args: readonly string[], runner: readonly string[] = []) {
    const command = [JSON.stringify(sockets), ...ENDS_WITH_PARENT, process.execPath, SHERD_CLI, ...args];
    const manager = new SherdProcess(command, [...runner, ...ENDS_WITH_PARENT], MANAGER);
    this.manager = manager;
    onTestFinished(async ({ task }) => {
      if (task.result?.state === "fail") console.error(`--- proxy\n${manager.output}`);
      await manager.signal("SIGKILL");
    });
  }

  /** Waits until the log has the text that many times. */
  async logged(text: string, times = 1): Promise<void> {
    await eventually(`"${text}"`, 30_000, () => this.manager.output.split(text).length > times || undefined);
  }

  /** Signals the current proxy, which must have started. */
  signal(signal: NodeJS.Signals): void {
    process.kill(Number(/(\d+)\n$/.exec(this.manager.stdout)?.[1]), signal);
  }
}
