import { readFileSync } from "node:fs";

/**
 * Returns the CPU time of a process's main thread in clock ticks, or undefined if the process has exited or the system
 * has no `/proc`.
 */
export function mainThreadCpuTicks(pid: number | undefined): number | undefined {
  if (pid === undefined) return undefined;
  try {
    const stat = readFileSync(`/proc/${pid}/task/${pid}/stat`, "latin1");
    // The fields utime and stime are the 12th and 13th after the command's name, which may contain spaces.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return Number(fields[11]) + Number(fields[12]);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    return undefined;
  }
}
