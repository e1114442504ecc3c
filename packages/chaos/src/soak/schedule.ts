import type { Task } from "./round.ts";

export interface Schedule {
  /** The number of vitest runs at a time, and also the number of simulations at a time. */
  readonly jobs: number;
  /** No task starts once this returns true. */
  readonly isOver: () => boolean;
  readonly run: (task: Task) => Promise<void>;
}

/** One of the `count` shares of a round, numbered from 1. */
export interface Part {
  readonly number: number;
  readonly count: number;
}

/** Deals the tasks out in turn, so that every part gets its share of each kind. */
export const tasksOfPart = (tasks: readonly Task[], { number, count }: Part): Task[] =>
  tasks.filter((_, at) => at % count === number - 1);

export const isSimulation = ({ kind }: Task): boolean => kind === "seed" || kind === "regression" || kind === "bug";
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
