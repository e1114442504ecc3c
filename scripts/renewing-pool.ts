import { ForksPoolWorker, type PoolRunnerInitializer, type PoolTask, type WorkerRequest } from "vitest/node";
import { WORKER_BYTES_MAX } from "./worker-memory.ts";

const NAME = "renewing";

class RenewingWorker extends ForksPoolWorker {
  override readonly name: string = NAME;
  #files: string[] = [];

  override send(message: WorkerRequest): void {
    if (message.type === "run") this.#files = message.context.files.map(({ filepath }) => filepath);
    super.send(message);
  }

  canReuse({ project }: PoolTask): boolean {
    const modules = project.vitest.state.getTestModules(this.#files);
    return modules.every((module) => (module.meta().heldBytes ?? 0) <= WORKER_BYTES_MAX);
  }
}

/**
 * Reuses a process for the next file unless `measure-memory.ts` has found it too large, so that what one file leaves
 * behind cannot slow down another. With `--maxWorkers=1`, vitest gives all files to one process at once.
 */
export const renewingPool: PoolRunnerInitializer = {
  name: NAME,
  createPoolWorker: (options) => new RenewingWorker(options),
};
