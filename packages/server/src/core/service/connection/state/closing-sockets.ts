import { SlicedTasks, SOCKET_WORK_BYTES, type Task } from "../../../execution/admission/index.ts";
import type { NodeApi } from "../../../node/index.ts";
import type { ClientSocket } from "../requests/index.ts";

/** This many sockets are destroyed at once between two event-loop iterations. */
export const DESTROYED_AT_ONCE_MAX = 64;

/** Destroys the sockets of killed connections. When thousands are killed together, it does so in time slices. */
export class ClosingSockets {
  readonly #tasks: SlicedTasks;
  #destroyed = 0;

  constructor(node: Pick<NodeApi, "admission" | "onIterationEnd">, nowMs: () => number) {
    this.#tasks = new SlicedTasks(node.admission, nowMs);
    node.onIterationEnd(() => {
      this.#destroyed = 0;
    });
  }

  destroy(socket: ClientSocket): void {
    this.#destroyed += 1;
    if (this.#destroyed <= DESTROYED_AT_ONCE_MAX) socket.destroy();
    else this.#tasks.add(destroying(socket));
  }
}

function* destroying(socket: ClientSocket): Task {
  socket.destroy();
  // Most of the work follows later, when the host closes the descriptor and reports that.
  yield 8 * SOCKET_WORK_BYTES;
}
