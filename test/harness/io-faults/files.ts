import fs from "node:fs";
import { type FaultPlan, type Method, replace } from "./plan.ts";

const CALLS = [
  ["open", "read", "readFile", "write", "writev", "writeFile", "fsync", "close", "rename", "link", "unlink"],
  ["rm", "stat", "readdir", "mkdir", "mkdtemp", "copyFile", "symlink"],
].flat();

const failure = (syscall: string): Error =>
  Object.assign(new Error(`EIO: injected fault, ${syscall}`), { code: "EIO", errno: -5, syscall });

/**
 * Lets the plan fail this thread's calls of `node:fs` on files under `root`, and on the given descriptors. Returns the
 * functions that undo this. The caller must call `syncBuiltinESMExports` after both.
 */
export function injectFileFaults(plan: FaultPlan, root: string, descriptors: readonly number[]): (() => void)[] {
  const open = new Set<unknown>(descriptors);
  let isActive = true;
  const isOurs = (file: unknown): boolean =>
    isActive && (typeof file === "string" ? file.startsWith(root) : open.has(file));
  const wrap =
    (name: string, isSync: boolean) =>
    (original: Method): Method =>
    (...args) => {
      if (!isOurs(args[0])) return original(...args);
      const done = isSync ? undefined : (args.pop() as Method);
      const canBeShort = (name === "read" || name === "write") && args[1] instanceof Uint8Array;
      const kind = plan.next(isSync ? `${name}Sync` : name, ["error", ...(canBeShort ? ["short"] : [])]);
      if (name === "close") open.delete(args[0]);
      if (kind === "error") {
        // A failed close still frees the descriptor.
        if (name === "close") fs.closeSync(args[0] as number);
        if (done === undefined) throw failure(name);
        return process.nextTick(done, failure(name));
      }
      if (kind === "short") {
        const [, bytes, offset = 0, length = bytes.length - offset] = args as [number, Uint8Array, number?, number?];
        args.splice(2, 2, offset, Math.ceil(length / 2));
      }
      const note = (result: unknown): unknown => {
        if (name === "open" && result !== undefined) open.add(result);
        return result;
      };
      if (done === undefined) return note(original(...args));
      return original(...args, (error: unknown, result: unknown, bytes: unknown) => done(error, note(result), bytes));
    };
  const wrapPromise =
    (name: string) =>
    (original: Method): Method =>
      async function (this: unknown, ...args) {
        if (name === "open" && !isOurs(args[0])) return original(...args);
        const fails = plan.next(`FileHandle ${name}`, ["error"]) !== undefined;
        const result = fails && name !== "close" ? undefined : await original.apply(this, args);
        if (fails) throw failure(name);
        if (name === "open")
          for (const method of ["read", "writeFile", "close"]) replace(result as object, method, wrapPromise(method));
        return result;
      };
  return [
    ...CALLS.flatMap((name) => [replace(fs, name, wrap(name, false)), replace(fs, `${name}Sync`, wrap(name, true))]),
    replace(fs.promises, "open", wrapPromise("open")),
    // Node's own modules may keep a replaced function.
    () => {
      isActive = false;
    },
  ];
}
