/** The file in which a replica records the commands that it has failed to apply (docs/formats/failed-commands.md). */

import { type GroupId, isLsn, type Lsn, type ReplicaId, SherdError, utf8Bytes } from "../../base/index.ts";
import type { Disk } from "../../env/index.ts";
import { fromJson, isCount, isText, listOf, objectWith, optional } from "../cluster/index.ts";

/** A replica stops before a command that has failed this often. */
export const FAILURES_BEFORE_STOP = 2;

export interface ApplyFailure {
  readonly lsn: Lsn;
  /** The term of the command's entry. */
  readonly term: number;
  /** How often the command has failed. It is 0 if the process has died at an unknown command of the entry. */
  readonly count: number;
  /** The following three describe the last exception. They are missing if the process has only died without one. */
  readonly command?: string | undefined;
  readonly error?: string | undefined;
  readonly stack?: string | undefined;
  /** The command may run once more, whatever its count. */
  readonly isRetrying?: boolean;
  /** The replica has begun to skip the command. Skipping can fail too, and is then not repeated automatically. */
  readonly isSkipTried?: boolean;
}

/** The command before which a replica has stopped. The names of these fields are public. */
export interface FailedCommand {
  readonly lsn: Lsn;
  /** The name of a client's command in upper case, or the name of a log operation. */
  readonly command: string;
  /** `death` means that the process ended without an exception, for example because it ran out of memory. */
  readonly cause: "exception" | "death";
  /** The exception's name and message, or a description of the deaths. */
  readonly error: string;
  readonly failures: number;
}

interface ReplicaName {
  readonly group: GroupId;
  readonly replica: ReplicaId;
}

export const stopsReplica = ({ count, isRetrying }: ApplyFailure): boolean =>
  count >= FAILURES_BEFORE_STOP && isRetrying !== true;

export const applyFailuresFileOf = ({ group, replica }: ReplicaName): string => `failed-${group}-${replica}.json`;

const isFile = objectWith({
  failures: listOf(objectWith({ lsn: isLsn, term: isCount, count: isCount, error: optional(isText) })),
});

/** Returns the failures in the order of their LSNs. Throws SHERD_DATA_FORMAT if the file is unreadable. */
export function readApplyFailures(disk: Pick<Disk, "readFile">, name: ReplicaName): readonly ApplyFailure[] {
  const file = applyFailuresFileOf(name);
  const bytes = disk.readFile(file);
  if (bytes === undefined) return [];
  const plain = fromJson(bytes);
  if (isFile(plain)) return (plain as { failures: ApplyFailure[] }).failures;
  const advice = "Delete the file. The node then tries the failed command again.";
  throw new SherdError("SHERD_DATA_FORMAT", `The file ${file} of the data directory cannot be read.`, { advice });
}

export const encodeApplyFailures = ({ group, replica }: ReplicaName, failures: readonly ApplyFailure[]): Uint8Array =>
  utf8Bytes(`${JSON.stringify({ group, replica, failures }, undefined, 2)}\n`);
