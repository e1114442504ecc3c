import type { Task } from "./round.ts";

export interface Schedule {
  /** The number of vitest runs at a time, and also the number of simulations at a time. */
  readonly jobs: number;
  /** No task starts once this returns true. */
  readonly isOver: () => boolean;
  readonly run: (task: Task) => Promise<void>;
}

export const isSimulation = ({ kind }: Task): boolean => kind === "seed" || kind === "bug";
/** A timed suite asserts durations, which hold only on a quiet machine. */
const isTimed = ({ kind, name }: Task): boolean => kind === "suite" && name.endsWith(".timed");

/**
 * Runs the simulations beside the tests of real processes, which often wait for elections and disks. The timed suites
 * run last and alone.
 */
export async function runTasks(tasks: readonly Task[], { jobs, isOver, run }: Schedule): Promise<void> {
  const drain = async (queue: Task[]): Promise<void> => {
    for (let task = queue.shift(); task !== undefined && !isOver(); task = queue.shift()) await run(task);
  };
  const queues = [tasks.filter(isSimulation), tasks.filter((task) => !isSimulation(task) && !isTimed(task))];
  await Promise.all(queues.flatMap((queue) => Array.from({ length: jobs }, () => drain(queue))));
  await drain(tasks.filter(isTimed));
}
