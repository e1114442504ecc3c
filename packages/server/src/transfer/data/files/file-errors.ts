import { SherdError } from "../../../core/base/index.ts";

/** Stands for standard input or output in place of a file name. */
export const STANDARD = "-";

export const fileError = (name: string, cause: unknown): SherdError =>
  new SherdError("SHERD_EXPORT_FILE", `${name}: ${(cause as Error).message}.`, { cause });

/** Turns the errors of system calls into SHERD_EXPORT_FILE. Other errors pass unchanged. */
export async function namingFile<T>(path: string, body: () => Promise<T>): Promise<T> {
  try {
    return await body();
  } catch (error) {
    throw (error as NodeJS.ErrnoException).syscall === undefined ? error : fileError(path, error);
  }
}

/** Runs the steps that give a finished file its name. If they fail, the error says where the data is. */
export async function keepingOnFailure(kept: string, publish: () => Promise<void>): Promise<void> {
  try {
    await namingFile(kept, publish);
  } catch (cause) {
    if (!(cause instanceof SherdError)) throw cause;
    const detail = `${cause.detail} The data is kept as ${kept}, unless it already has its final name.`;
    throw new SherdError(cause.code, detail, { cause, advice: cause.advice });
  }
}
