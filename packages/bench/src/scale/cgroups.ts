/** Limits the CPU time of main threads with Linux's cgroups, v1 or v2. It writes only to cgroups that it has created. */
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";

/** A thread that has used its quota waits for the next period, so this must be far below the election timeout. */
const PERIOD_US = 50_000;
/** The kernel accepts no quota below 1 ms. */
export const SHARE_MIN: number = 1_000 / PERIOD_US;

export interface CgroupFiles {
  read(path: string): string;
  write(path: string, text: string): void;
  mkdir(path: string): void;
  rmdir(path: string): void;
}

const KERNEL: CgroupFiles = {
  read: (path) => readFileSync(path, "utf8"),
  write: (path, text) => writeFileSync(path, text),
  mkdir: (path) => mkdirSync(path),
  rmdir: (path) => rmdirSync(path),
};

/** A host may mount both versions, but only one of them has the cpu controller. */
function findController(files: CgroupFiles): { root: string; version: 1 | 2 } {
  for (const line of files.read("/proc/self/mounts").split("\n")) {
    const [, root = "", type, options = ""] = line.split(" ");
    if (type === "cgroup" && options.split(",").includes("cpu")) return { root, version: 1 };
    if (type === "cgroup2" && files.read(`${root}/cgroup.subtree_control`).split(/\s/).includes("cpu"))
      return { root, version: 2 };
  }
  throw new Error(
    "no mounted cgroup hierarchy offers the cpu controller. With cgroups v2, write +cpu to /sys/fs/cgroup/cgroup.subtree_control",
  );
}

/** One cgroup holds the processes, and has a child for each main thread. The creator must call `remove`. */
export class MainThreadLimits {
  readonly #files: CgroupFiles;
  readonly #version: 1 | 2;
  readonly #parent: string;
  readonly #children = new Map<number, string>();

  constructor(files: CgroupFiles = KERNEL) {
    const { root, version } = findController(files);
    this.#files = files;
    this.#version = version;
    this.#parent = `${root}/sherd-scale-${process.pid}`;
    try {
      files.mkdir(this.#parent);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "EACCES" && code !== "EPERM" && code !== "EROFS") throw error;
      const remedy = `Run this benchmark as root, on a host where ${root} is writable`;
      throw new Error(`no permission to create the cgroup ${this.#parent} (${code}). ${remedy}`, { cause: error });
    }
  }

  /** Limits each process's main thread to `share` of a core, until `lift` is called. */
  impose(processIds: readonly number[], share: number): void {
    const [files, parent, quotaUs] = [this.#files, this.#parent, Math.round(share * PERIOD_US)];
    // By default, all these processes together would have the scheduling weight of one.
    if (this.#version === 1) files.write(`${parent}/cpu.shares`, `${1_024 * processIds.length}`);
    else files.write(`${parent}/cpu.weight`, `${100 * processIds.length}`);
    for (const id of processIds) {
      const child = this.#children.get(id) ?? this.#createChild(id);
      // In v2, a thread can move only below its process's cgroup. This also frees threads that were born in the child.
      files.write(`${parent}/cgroup.procs`, `${id}`);
      files.write(`${child}/${this.#version === 1 ? "tasks" : "cgroup.threads"}`, `${id}`);
      this.#setQuota(child, quotaUs);
    }
  }

  lift(): void {
    for (const child of this.#children.values()) this.#setQuota(child, undefined);
  }

  /** The processes must have exited. */
  remove(): void {
    for (const path of [...this.#children.values(), this.#parent]) this.#files.rmdir(path);
  }

  #createChild(id: number): string {
    const child = `${this.#parent}/${id}`;
    this.#files.mkdir(child);
    this.#children.set(id, child);
    if (this.#version === 1) {
      this.#files.write(`${child}/cpu.cfs_period_us`, `${PERIOD_US}`);
    } else {
      // This makes the parent a threaded domain, which may both hold processes and give its children the controller.
      this.#files.write(`${child}/cgroup.type`, "threaded");
      this.#files.write(`${this.#parent}/cgroup.subtree_control`, "+cpu");
    }
    return child;
  }

  #setQuota(child: string, quotaUs: number | undefined): void {
    if (this.#version === 1) this.#files.write(`${child}/cpu.cfs_quota_us`, `${quotaUs ?? -1}`);
    else this.#files.write(`${child}/cpu.max`, `${quotaUs ?? "max"} ${PERIOD_US}`);
  }
}
