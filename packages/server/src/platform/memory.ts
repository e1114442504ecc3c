import { totalmem } from "node:os";

/** The memory available to this process: the host's memory, or the container's limit if that is lower. */
export function memoryBytes(): number {
  const machine = totalmem();
  const limit = process.constrainedMemory();
  return limit > 0 && limit < machine ? limit : machine;
}
